package tiering

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// attempt is the upload that a job has begun and not seen recorded.
type attempt struct {
	name     remote.Name
	sums     [2][md5.Size]byte // of both objects
	proposed bool              // Uploaded may commit
}

// upload uploads the next segment, and reports whether there was one.
func (j *job) upload(ctx context.Context) (found bool, err error) {
	var store string
	u, err := j.tier.NextUpload(func() (err error) {
		store, err = j.admit(ctx)
		return err
	})
	if err != nil {
		return false, err
	}
	if u == nil {
		if pending := j.tier.State().Pending; pending.ID != 0 {
			err = j.tier.Commit(remote.Change{Abandon: &pending})
		}
		return false, err
	}
	defer func() { err = errors.Join(err, u.Close()) }()
	u.Begin.Store = store
	return true, j.send(ctx, u)
}

// admit returns the id of the store to upload to. After a failure it probes the store, so that an
// outage does not make every retry read a segment.
func (j *job) admit(ctx context.Context) (store string, err error) {
	state := j.tier.State()
	switch store = state.Store; {
	case j.opts.Store == nil:
		return "", errNoStore
	case len(state.Abandoned) >= remote.MaxAbandoned:
		return "", fmt.Errorf("%d abandoned uploads must be deleted first", len(state.Abandoned))
	case store == "":
		store, err = j.opts.Identity.Shared()
	}
	if err == nil && (j.failed || store != j.opts.Identity.ID()) {
		err = j.opts.Identity.Verify(ctx, store)
	}
	return store, err
}

func (j *job) send(ctx context.Context, u *partition.Upload) error {
	objects := j.catalog.of(j.tier)
	earlier, err := objects.runToContinue(ctx, j.tier.State())
	if err != nil {
		return err
	}
	index := remote.Index{Chunks: u.Chunks, Aborted: u.Aborted, Earlier: earlier}
	encoded := index.Encode()
	if sums := [2][md5.Size]byte{u.MD5, md5.Sum(encoded)}; sums != j.attempt.sums || j.attempt.name != j.tier.State().Pending {
		u.Begin.ID = max(rand.Uint64(), 1)
		j.attempt = attempt{name: u.Begin.Name, sums: sums}
		if err := j.tier.Commit(remote.Change{Begin: &u.Begin}); err != nil {
			return err
		}
	}
	done := remote.Uploaded{Segment: remote.Segment{Name: j.attempt.name, Extent: u.Extent, IndexBytes: uint32(len(encoded)), IndexCRC: remote.Checksum(encoded)}}
	if len(earlier) > 0 {
		done.After = earlier[len(earlier)-1].Name
	}
	// The small object goes first: a store that refuses writes then costs no large transfer.
	if err := objects.store.Put(ctx, objects.prefix+done.Index(), encoded); err != nil {
		return objects.explain(done.Index(), err)
	}
	if err := objects.store.Upload(ctx, objects.prefix+done.Log(), u.Data, u.MD5); err != nil {
		return objects.explain(done.Log(), err)
	}
	if err := j.opts.Identity.Verify(ctx, u.Begin.Store); err != nil {
		return err
	}
	if !j.tier.Leading() {
		return partition.ErrNotLeader
	}
	objects.remember(done.Segment, index)
	j.attempt.proposed = true
	return j.tier.Commit(remote.Change{Uploaded: &done})
}

// runToContinue returns the live segments of the newest run, or nil if the next segment must begin a run.
func (o objects) runToContinue(ctx context.Context, state remote.State) ([]remote.Segment, error) {
	if state.End() == state.Start {
		return nil, nil
	}
	all, err := o.segments(ctx, state.Runs[len(state.Runs)-1])
	if isLost(err) || len(all) >= remote.RunLength {
		return nil, nil
	}
	return all, err
}

const withdrawTimeout = 10 * time.Second

// withdraw deletes what a former leader has written in vain. The next leader deletes it too, but may
// do so before these writes land.
func (j *job) withdraw(ctx context.Context) {
	if j.attempt.name.ID == 0 || j.attempt.proposed {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()
	if err := j.catalog.of(j.tier).remove(ctx, j.attempt.name); err != nil {
		j.opts.Logger.Debug("cannot delete an unfinished upload", "err", err)
	}
}

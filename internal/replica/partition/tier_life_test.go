package partition

import (
	"errors"
	"io"
	"testing"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// tiered is a leader with a sealed segment of one record for each timestamp.
type tiered struct {
	*transactor
	store    oneRecordStore
	settings Settings
	uploaded []remote.Segment
}

func newTiered(t *testing.T, timestamps ...int64) *tiered {
	r := &tiered{transactor: newTransactor(t), store: oneRecordStore{id: "a", timestamp: timestamps[0]}}
	r.settings = Settings{CleanupDelete: true, RetentionTime: -1, RetentionBytes: -1, Remote: RemoteSettings{Enable: true, Epoch: 3, LocalTime: -1, LocalBytes: -1}}
	r.p.cfg.Remote, r.p.cfg.Level = &r.store, func() int { return featurelevel.Tiering }
	r.p.SetSettings(r.settings)
	for base, ts := range timestamps {
		r.apply(command{kind: kindBatches}, timed(ts, ts, ts))
		r.apply(command{kind: kindRoll, arg: [2]int64{int64(base)}}, nil)
	}
	r.restart()
	return r
}

func (r *tiered) nextUpload() (*Upload, error) {
	return r.p.Tier().NextUpload(r.Context(), func() error { return nil })
}

func (r *tiered) upload() *Upload {
	u := valueOf(r.nextUpload())
	u.Begin.ID, u.Begin.Store = 1, "a"
	done := remote.Uploaded{Segment: remote.Segment{Name: u.Begin.Name, Extent: u.Extent}}
	if n := len(r.uploaded); n > 0 {
		done.After = r.uploaded[n-1].Name
	}
	r.apply(remoteCommand(remote.Change{Begin: &u.Begin}), nil)
	r.apply(remoteCommand(remote.Change{Uploaded: &done}), nil)
	r.uploaded = append(r.uploaded, done.Segment)
	r.is(u.Close(), nil)
	return u
}

func (r *tiered) evict(offset, timestamp int64) {
	r.apply(remoteCommand(remote.Change{Evict: &remote.Evict{Offset: offset, MaxTimestamp: timestamp}}), nil)
}

func TestUploadsFollowTheLog(t *testing.T) {
	r := newTiered(t, 10, 20)
	tier, size := r.p.Tier(), r.p.Size()/2
	for _, s := range []Settings{{}, {Remote: RemoteSettings{Enable: true, CopyDisable: true}}, {Remote: r.settings.Remote, CleanupCompact: true}, {Remote: r.settings.Remote, Internal: true}} {
		r.p.SetSettings(s)
		r.prints(nil, TierStatus{Tiered: s.Remote.Enable, LocalBytes: 2 * size})(valueOf(r.nextUpload()), tier.Status())
	}
	r.p.SetSettings(r.settings)
	r.due()
	r.prints(true, 2*size)(r.store.scheduled, tier.Status().LagBytes)
	testwait.True(t, "a lag", func() bool { return tier.Status().Lag > 0 })
	r.is(errOf(tier.NextUpload(r.Context(), func() error { return io.EOF })), io.EOF)
	u := r.upload()
	r.prints(remote.Extent{Next: 1, Bytes: size, MaxTimestamp: 10}, 3, size)(u.Extent, u.Begin.Epoch, tier.Status().LagBytes)
	r.upload()

	// A segment waits for the outcome of its transactions.
	r.is(r.write(txn(1, 0, 1), "k", "v"), nil)
	r.apply(command{kind: kindRoll, arg: [2]int64{2}}, nil)
	r.prints(nil, nil)(r.nextUpload())
	r.end(txn(1, 0, 1), false)
	r.apply(command{kind: kindRoll, arg: [2]int64{3}}, nil)
	aborted, all := []record.Aborted{{ProducerID: 1, First: 2, Marker: 3}}, r.p.Size()
	r.prints(aborted, aborted)(r.upload().Aborted, r.upload().Aborted)
	r.p.SetSettings(Settings{CleanupCompact: true})
	r.prints("[]")(r.due())
	r.evict(4, 0)
	r.prints(TierStatus{Tiered: true, LocalStart: 4, RemoteEnd: 4, RemoteBytes: all}, -1)(tier.Status(), r.p.aborted.Last())
	r.p.SetSettings(Settings{Remote: RemoteSettings{Discard: true, Epoch: 3}})
	r.prints(`[tiered storage {"discard":true}]`)(r.due())
}

func TestUploadWaitsForFinalBytes(t *testing.T) {
	for _, obstacle := range []func(*tiered){
		func(r *tiered) { r.p.cfg.Level = nil },
		func(r *tiered) { r.apply(command{kind: kindCompact}, nil) },
		func(r *tiered) { r.upload(); r.apply(remoteCommand(remote.Change{Discard: true}), nil) },
	} {
		r := newTiered(t, 10, 20)
		obstacle(r)
		r.prints(nil, nil)(r.nextUpload())
	}
	r, reported := newTiered(t, 10, 20), []int64(nil)
	f := valueOf(r.p.cfg.Segments.FS.OpenWrite(SegmentFile(r.p.Dir(), 0, 0)))
	r.is(errors.Join(errOf(f.WriteAt([]byte{9}, 65)), f.Close()), nil)
	r.is(errOf(r.nextUpload()), remote.ErrCorrupt)
	r.p.cfg.OnCorruptSegment = func(base int64, _ *seglog.DamageError) { reported = append(reported, base) }
	r.is(errOf(r.nextUpload()), remote.ErrCorrupt)
	r.prints("[0]")(reported)
}

func TestScarceSpaceSpeedsUpTiering(t *testing.T) {
	for space, want := range map[Space]bool{{}: false, {Scarce: true}: true, {Low: true}: true} {
		r := newTiered(t, 10)
		r.p.cfg.Space = func(*replication.Group) Space { return space }
		hurries := func() bool { r.due(); return !r.p.group.maintainer.scarceAt.IsZero() }
		r.prints(false)(hurries())
		r.apply(command{kind: kindBatches}, recordtest.Encode(t, 0, []recordtest.Record{{Value: make([]byte, smallSegment)}}))
		r.prints(want)(hurries())
	}
}

func TestRetentionCountsBothTiersOnce(t *testing.T) {
	r := newTiered(t, 10, 20, 30, 40, 50)
	size := r.p.Size() / 5
	for range 3 {
		r.upload()
	}
	r.evict(2, 20)
	for keep, want := range map[int64]string{4*size + 1: "[]", 4 * size: "[log start[1]]", 2 * size: "[log start[3]]", size: "[log start[4]]"} {
		r.settings.RetentionBytes = keep
		r.p.SetSettings(r.settings)
		r.prints(want)(r.due())
	}

	// Only the list of a run's segments lets retention end inside it.
	cfg := aloneOn(t, vfs.NewMem())
	cfg.Level = r.p.cfg.Level
	p := r.openSolo(cfg)
	leads(t, p)
	r.is(appendTo(p, Write{Batch: batchOf(t, 3)}).Err, nil)
	tier, previous := p.Tier(), remote.Name{}
	for _, seg := range r.uploaded {
		r.is(errors.Join(tier.Commit(remote.Change{Begin: &remote.Begin{Name: seg.Name, Store: "a"}}), tier.Commit(remote.Change{Uploaded: &remote.Uploaded{Segment: seg, After: previous}})), nil)
		previous = seg.Name
	}
	evict := remote.Change{Evict: &remote.Evict{Offset: 3, Urgent: true}}
	r.prints(nil, remote.ErrOutdated)(tier.Commit(evict), tier.Commit(evict))
	testwait.True(t, "the removal of the evicted segment", func() bool { return p.log.Obsolete() == 0 })
	r.settings.RetentionBytes = size
	p.SetSettings(r.settings)
	r.prints(nil, true)(tier.Retain(remote.Run{Extent: remote.Extent{Next: 3}}, r.uploaded), tier.State().Start < 2)
	r.prints(nil, 2)(tier.Retain(tier.State().Runs[0], r.uploaded), tier.State().Start)
}

func TestReadsSpanBothTiers(t *testing.T) {
	ctx := t.Context()
	evicted := func(first, second int64) *tiered {
		r := newTiered(t, first, second)
		r.upload()
		r.evict(1, max(first, 20)) // an upper bound
		return r
	}
	e := expect{t}
	e.prints(0, 30, 1, true, nil)(evicted(30, 10).p.MaxTimestamp(ctx))
	e.prints(0, 30, 1, true, nil)(evicted(30, 30).p.MaxTimestamp(ctx))
	e.prints(1, 15, 1, true, nil)(evicted(10, 15).p.MaxTimestamp(ctx))
	e.prints(0, -1, 1, true, nil)(evicted(-1, -1).p.MaxTimestamp(ctx))
	e.prints(0, 0, 0, false, nil)(newTransactor(t).p.MaxTimestamp(ctx))
	e.prints(0, 0, 0, false, nil)(newTransactor(t).p.OffsetForTimestamp(ctx, 0))
	r := evicted(10, 30)
	r.prints(0, 10, 1, true, nil)(r.p.OffsetForTimestamp(ctx, 10))
	r.prints(1, 30, 1, true, nil)(r.p.OffsetForTimestamp(ctx, 11))
	r.prints(Fetched{Offsets: r.p.offsets, Pending: true}, nil)(r.p.Fetch(Fetch{MinOne: true}))
	r.store.err = io.EOF
	r.prints(nil, nil, io.EOF)(errOf(r.p.Read(0, 0, false)), errOf(r.p.Read(1, 1, false)), errOf(r.p.Read(0, 1, false)))
	r.prints(0, 0, 0, false, io.EOF)(r.p.OffsetForTimestamp(ctx, 20))
	r.prints(1, 30, 1, true, nil)(r.p.MaxTimestamp(ctx))

	// A record is invisible until its entry is published.
	r.is(r.p.log.Append(timed(40, 40, 40), 2, 1), nil)
	r.prints(0, 0, 0, false, nil)(r.p.OffsetForTimestamp(ctx, 40))
	r.prints(0, 0, 0, false, nil)(r.p.MaxTimestamp(ctx))
}

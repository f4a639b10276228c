package tiering

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// hold restarts the rig with deletions that fail with err until release is called.
func (r *rig) hold(err error) (release func()) {
	var released atomic.Bool
	r.mayDelete = func(context.Context) error {
		if released.Load() {
			return nil
		}
		return err
	}
	r.restart()
	return func() { released.Store(true) }
}

func TestRecordsExpireWhileDeletionsAreHeld(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		release := r.hold(ErrDeletionsHeld)
		r.produce(21, 150)
		r.settle()
		r.configure(func(s *partition.Settings) { s.RetentionBytes = 1000 })
		r.await("retention", func() bool { return r.state().Start == 32 })
		err := r.service.catalog.of(r.p.Tier()).remove(t.Context(), r.state().Runs[0].Newest.Name)
		prints(t, true, 0, 0)(errors.Is(err, ErrDeletionsHeld), r.store.count("delete"), len(r.service.Problems()))
		release()
		r.settle()
		r.checkObjects()
	})
}

func TestLaterRunsExpireWhileDeletionsAreHeld(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.hold(ErrDeletionsHeld)
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = -1 })
		r.produce(21, 150)
		r.await("the uploads", func() bool { return r.state().End() == 40 })
		r.must(r.service.Repair(t.Context(), r.p.Tier(), r.segments()[0]))
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		r.await("the evictions", func() bool { return r.state().Local == 40 })
		r.configure(func(s *partition.Settings) { s.RetentionBytes = 1000 })
		r.await("retention", func() bool { return r.state().Start == 32 })
		prints(t, 2, 0)(len(r.state().Runs), r.store.count("delete"))
	})
}

func TestUploadsPassHeldDeletions(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.hold(ErrStoreContested)
		for id := range uint64(remote.MaxAbandoned) {
			r.must(r.p.Tier().Commit(remote.Change{Begin: &remote.Begin{Name: remote.Name{ID: id + 1}, Store: "a"}}))
		}
		r.await("the last to be abandoned", func() bool { return r.state().Pending.ID == 0 })
		r.produce(5, 150)
		r.await("an eviction", func() bool { return r.state().Local == 8 })
		enabled := r.settings.Get().Remote
		r.configure(func(s *partition.Settings) { s.Remote = partition.RemoteSettings{Discard: true} })
		r.await("the discard", func() bool { return r.state().Discarded })
		r.configure(func(s *partition.Settings) { s.Remote = enabled })
		r.produce(4, 150)
		r.await("another eviction", func() bool { return r.state().Local == 16 })
		prints(t, 0)(r.store.count("delete"))
	})
}

type bulkStore struct{ objstore.Store }

func (bulkStore) DeleteBulk(context.Context, []string) (map[string]error, error) {
	return map[string]error{"a": nil, "b": errOutage}, nil
}

func TestMeterPassesDeletionsOn(t *testing.T) {
	ctx, disk, m := t.Context(), vfs.NewMem(), NewMeter()
	dir := objstore.Dir(disk, "/bucket")
	prints(t, nil, 2)(objstore.DeleteAll(ctx, m.Wrap(dir), []string{"a", "b"}, ctx.Err), counted(m.requests, "delete"))
	err := objstore.DeleteAll(ctx, m.Wrap(bulkStore{dir}), []string{"a", "b"}, ctx.Err)
	prints(t, true, 3, 1)(errors.Is(err, errOutage), counted(m.requests, "delete"), counted(m.errors, "delete"))

	prints(t, nil, nil)(disk.MkdirAll("/bucket/c/t/1.log.tmp"), objstore.DeleteUnfinished(ctx, m.Wrap(dir), "c/t/"))
	_, err = disk.Stat("/bucket/c/t")
	prints(t, true)(errors.Is(err, fs.ErrNotExist))
}

package tierstore

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
)

// crowdedStore lists a number of objects under any prefix, and counts their deletions.
type crowdedStore struct {
	objstore.Store
	objects atomic.Int64
	listing func()
}

func (c *crowdedStore) List(_ context.Context, prefix string, each func(string, int64) error) error {
	c.listing()
	for range c.objects.Load() {
		if err := each(prefix+"object", 1); err != nil {
			return err
		}
	}
	return nil
}

func (c *crowdedStore) Delete(context.Context, string) error { c.objects.Add(-1); return nil }

func TestPurgeWorksInBatchesAndStopsWhenFrozen(t *testing.T) {
	r, old := newRig(t), cluster.Tombstone{Topic: "t", Deleted: time.Now().AddDate(0, -1, 0), Tiered: true}
	r.set("tiered-storage", cluster.TieredStorage{ID: idA})
	r.set("deleted/a", old)
	store := &crowdedStore{Store: r.storeWith(idA)}
	store.objects.Store(purgeBatch + 1)
	s := r.node(1, store)
	pass := func(want error, left int64, purged bool) {
		t.Helper()
		if store.listing = func() {}; want != nil {
			store.listing = func() { r.set("frozen", cluster.Freeze{}) }
			defer r.set("frozen", nil)
		}
		pause, err := s.purgeDue(t.Context(), r.metadata.View())
		if _, failure := purgeFailure(s); pause != 0 || !errors.Is(err, want) || failure != nil || store.objects.Load() != left || s.Purged("a", old) != purged {
			t.Fatalf("%v, reported as %v; pause %s, %d objects left, purged %t", err, failure, pause, store.objects.Load(), s.Purged("a", old))
		}
	}
	pass(nil, 1, false)
	pass(errInterrupted, 1, false)
	pass(nil, 0, false)
	pass(errInterrupted, 0, false)
	pass(nil, 0, true)
	r.set("deleted/a", nil)
	if r.must(r.settle(s.purges)); len(s.purged) > 0 {
		t.Errorf("%v is remembered without a tombstone", s.purged)
	}
}

func purgeFailure(s *Service) (since time.Time, err error) {
	if all := s.opts.Board.Failures(jobs.StorePurge); len(all) > 0 {
		return all[0].Since, all[0].Err
	}
	return since, nil
}

func TestPurgeFailureIsReported(t *testing.T) {
	r := newRig(t)
	r.set("tiered-storage", cluster.TieredStorage{ID: idA})
	r.set("deleted/a", cluster.Tombstone{Topic: "t", Deleted: time.Now().Add(-time.Hour), Tiered: true})
	store := r.storeWith(idA)
	s := r.node(1, store)
	store.Set(faulty.Faults{Ops: faulty.List, Down: true, Delay: time.Millisecond})
	began := time.Now()
	_ = r.settle(s.purges)
	first, _ := purgeFailure(s)
	_ = r.settle(s.purges)
	if since, err := purgeFailure(s); err == nil || !since.Equal(first) || !since.After(began) {
		t.Errorf("%v since %v; it began at %v, and was first reported at %v", err, since, began, first)
	}
	s.Lead(r.leadership)
	if _, err := purgeFailure(s); err != nil {
		t.Errorf("a new term reports %v", err)
	}
	store.Heal()
	before := store.Counts().Lists
	if r.must(r.settle(s.purges)); store.Counts().Lists != before+1 {
		t.Errorf("%d listings, want one until the next purge is due", store.Counts().Lists-before)
	}
	if New(s.opts).controls() {
		t.Error("a node that was never elected acts as the controller")
	}
}

func TestFailingPurgeTriesEachTopicAndWarnsOnce(t *testing.T) {
	r := newRig(t)
	r.set("tiered-storage", cluster.TieredStorage{ID: idA})
	store, log := r.storeWith(idA), new(strings.Builder)
	store.Set(faulty.Faults{Ops: faulty.List, Down: true})
	s := r.node(1, store)
	s.opts.Logger = slog.New(slog.NewTextHandler(log, nil))
	r.must(r.settle(s.purges))
	for _, id := range []string{"a", "b"} {
		r.set("deleted/"+id, cluster.Tombstone{Topic: id, Deleted: time.Now(), Tiered: true})
	}
	if r.settle(s.purges) == nil || store.Counts().Lists != 6 || strings.Count(log.String(), "purge topic") != 1 {
		t.Errorf("three passes made %d listings, and logged\n%s", store.Counts().Lists, log)
	}
}

package tiering

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// uploadFive returns five uploaded segments of eight records, which are still local.
func (r *rig) uploadFive() []remote.Segment {
	r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = -1 })
	r.produce(21, 150)
	r.await("the uploads", func() bool { return r.state().End() == 40 })
	return r.segments()
}

// evictOnly makes all uploaded segments due, and expects their eviction to stop with a problem.
func (r *rig) evictOnly(local int64, lost bool) {
	r.t.Helper()
	r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
	r.await("a problem", func() bool { return len(r.service.Problems()) > 0 })
	if p := r.service.Problems()[0]; r.state().Local != local || p.Lost != lost || p.Operation != "evict" {
		r.t.Fatalf("the local log starts at %d, want %d; problem %+v", r.state().Local, local, p)
	}
	r.readAll(500)
}

func (r *rig) evictRest() {
	r.t.Helper()
	r.settle()
	r.await("the problem to end", func() bool { return len(r.service.Problems()) == 0 })
	r.readAll(500)
}

func TestEvictionStopsAtLostObject(t *testing.T) {
	for name, c := range map[string]struct {
		object   func(remote.Name) string
		segments []int
		change   func([]byte) []byte // nil deletes the object
		local    int64
	}{
		"first data":     {remote.Name.Log, []int{0}, nil, 0},
		"later data":     {remote.Name.Log, []int{2}, nil, 16},
		"last data":      {remote.Name.Log, []int{4}, nil, 32},
		"truncated data": {remote.Name.Log, []int{1}, func(b []byte) []byte { return b[:len(b)-1] }, 8},
		"index":          {remote.Name.Index, []int{1}, nil, 8},
		"corrupt index":  {remote.Name.Index, []int{1}, func(b []byte) []byte { return make([]byte, len(b)) }, 8},
		"list of a run":  {remote.Name.Index, []int{3, 4}, nil, 24},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				r.level.Store(featurelevel.Tiering) // which uploads nothing again
				ctx, store, saved := t.Context(), r.store.Store, map[string][]byte{}
				for i, seg := range r.uploadFive() {
					if object := rigPrefix + c.object(seg.Name); slices.Contains(c.segments, i) {
						b, err := store.Get(ctx, object, 1<<20)
						r.must(err)
						r.must(store.Delete(ctx, object))
						if saved[object] = b; c.change != nil {
							r.must(store.Put(ctx, object, c.change(b)))
						}
					}
				}
				r.evictOnly(c.local, true)
				for object, b := range saved {
					r.must(store.Put(ctx, object, b))
				}
				r.evictRest()
			})
		})
	}
}

// The node still has the store's id from an earlier response.
func TestEvictionWaitsForTheStore(t *testing.T) {
	late := func(_ context.Context, _, _ string, do func() error) error {
		time.Sleep(time.Minute)
		return do()
	}
	for name, fault := range map[string]hook{"no bucket": outage, "no marker": only("marker", outage), "old evidence": only("marker", late)} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(_ *testing.T, r *rig) {
				r.uploadFive()
				r.store.set("a", fault)
				r.evictOnly(0, false)
				r.store.set("a", nil)
				r.evictRest()
			})
		})
	}
}

func TestEvictionYieldsToNewSettings(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.uploadFive()
		r.store.set("a", func(_ context.Context, op, _ string, do func() error) error {
			if op == "marker" {
				r.configure(func(s *partition.Settings) { s.Remote.CopyDisable = true })
			}
			return do()
		})
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		r.await("the probe to end", func() bool { return r.store.count("marker") > 0 && r.service.sweepJobs() == 0 })
		if local := r.state().Local; local != 0 {
			t.Errorf("the local log starts at %d, although eviction was turned off", local)
		}
	})
}

// The upload occupies both its partition and the only worker.
func TestEvictionWaitsForNoUpload(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.uploadFive()
		r.store.set("a", func(ctx context.Context, op, _ string, do func() error) error {
			if op == "put" {
				<-ctx.Done()
				return ctx.Err()
			}
			return do()
		})
		r.produce(4, 150)
		r.await("an upload", func() bool { return r.store.count("put") > 0 })
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		r.await("the eviction", func() bool { return r.state().Local == 40 })
		r.readAll(500)
	})
}

func TestDeletionDuringProbeIsNoLoss(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.uploadFive()
		deleted := make(chan struct{})
		r.store.set("a", func(ctx context.Context, op, _ string, do func() error) error {
			if op == "range" {
				select {
				case <-deleted:
				case <-ctx.Done():
				}
			}
			return do()
		})
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		r.await("the probe", func() bool { return r.store.count("range") > 0 })
		r.deleteRecords(8)
		r.await("the deletion", func() bool { return r.state().Runs[0].Oldest.Next == 16 })
		close(deleted)
		r.await("the eviction", func() bool {
			if problems := r.service.Problems(); len(problems) > 0 {
				t.Fatal(problems)
			}
			return r.state().Local == 40
		})
	})
}

func TestEvictionFreesTheDisk(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.produce(9, 150)
		r.must(r.p.Group().Snapshot())
		r.settle()
		r.await("the file to go", func() bool {
			_, err := r.disk.Stat(partition.SegmentFile(r.p.Dir(), 0, 0))
			return errors.Is(err, fs.ErrNotExist)
		})
	})
}

func TestContradictedLeaderDoesNotEvictAlone(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.uploadFive()
		r.others.Store(&[]ProbeResult{{Stored: 8, Error: "no such object", Missing: true}})
		r.evictOnly(8, false)
		r.others.Store(new([]ProbeResult))
		r.await("a vote without the others", func() bool {
			p := r.service.Problems()
			return r.state().Local > 8 || len(p) == 1 && strings.Contains(p[0].Err.Error(), "no other node confirms")
		})
		prints(t, 8)(r.state().Local)
		r.others.Store(&[]ProbeResult{{Stored: 40}})
		r.await("the eviction", func() bool { return r.state().Local == 40 })
	})
}

// A former leader has uploaded a segment to its own copy of the store.
func TestSegmentThatMostNodesMissIsUploadedAgain(t *testing.T) {
	withRig(t, func(_ *testing.T, r *rig) {
		r.lose(r.uploadFive()[0])
		uploads := r.store.count("put")
		r.others.Store(&[]ProbeResult{{Stored: 40}, {Error: "no such object", Missing: true}})
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		r.await("another upload", func() bool { return r.store.count("put") > uploads })
	})
}

// The leader finds all 40 uploaded records.
func TestEvictionNeedsAnotherNodeAndOutvotesOne(t *testing.T) {
	finds, fails, misses := ProbeResult{Stored: 40}, ProbeResult{Error: "timeout"}, ProbeResult{Stored: 8, Error: "no such object", Missing: true}
	for name, c := range map[string]struct {
		others []ProbeResult
		local  int64
	}{
		"alone":                {nil, 40},
		"one fails":            {[]ProbeResult{fails, finds}, 40},
		"one misses":           {[]ProbeResult{misses, finds}, 40},
		"both fail":            {[]ProbeResult{fails, fails}, 0},
		"the only other fails": {[]ProbeResult{fails}, 0},
		"both miss":            {[]ProbeResult{misses, misses}, 8},
		"one fails one misses": {[]ProbeResult{fails, misses}, 8},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				r.uploadFive()
				r.others.Store(&c.others)
				if c.local < 40 {
					r.evictOnly(c.local, false)
					if apart := r.service.problems.board.Failures(jobs.StoreMinority); (len(apart) > 0) != (name == "both miss") {
						t.Errorf("the board has %v", apart)
					}
					return
				}
				r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
				r.await("the eviction", func() bool { return r.state().Local == 40 })
				if outvoted := r.service.problems.board.Failures(jobs.StoreOutvoted); (len(outvoted) > 0) != (name == "one misses") {
					t.Errorf("the board has %v", outvoted)
				}
			})
		})
	}
}

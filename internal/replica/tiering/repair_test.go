package tiering

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// repairs runs a verification with repairs, and returns the result for each loss.
func (r *rig) repairs() (results []error) {
	v := verificationOf(r)
	v.Repair = func(ctx context.Context, _ string, _ int32, lost remote.Segment) error {
		return r.service.Repair(ctx, r.p.Tier(), lost)
	}
	r.must(v.Check(r.t.Context(), "t", 0, func(l Loss) error {
		if !l.Local {
			l.RepairErr = errNotLocal
		}
		results = append(results, l.RepairErr)
		return nil
	}))
	return results
}

func TestRandomLossesOfLocalSegments(t *testing.T) {
	first, count := testseed.Range(t, 12)
	for seed := first; seed < first+uint64(count); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				rnd := rand.New(rand.NewPCG(seed, 0))
				for range 4 {
					r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = -1 })
					for range 5 + rnd.IntN(10) {
						r.transact(rnd.IntN(400))
						r.produce(rnd.IntN(3), 300)
						r.endTransaction(rnd.IntN(2) == 0)
					}
					r.await("the uploads", func() bool { return r.p.Tier().Status().LagBytes == 0 })
					percent := 20 + rnd.IntN(100)
					for _, seg := range from(r.segments(), r.state().Local) {
						if rnd.IntN(100) < percent {
							r.lose(seg)
						}
					}
					if rnd.IntN(3) == 0 {
						r.deleteRecords(rnd.Int64N(r.state().End()))
					}
					if rnd.IntN(2) == 0 {
						r.restart()
					}
					if rnd.IntN(2) == 0 {
						r.must(errors.Join(r.repairs()...))
						verificationOf(r).wantLosses()
					}
					r.store.set("a", flaky(seed))
					r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
					r.settle()
					r.store.set("a", nil)
				}
				r.restart()
				r.readAll(700)
				r.checkObjects()
			})
		})
	}
}

func TestRepairUploadsOnlyWhatIsLost(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.lose(r.uploadFive()[1:3]...)
		r.store.set("a", nil)
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		r.evictRest()
		prints(t, 4, 2)(r.store.count("put"), len(r.state().Runs))
	})
}

func TestRepairOfAPartlyEvictedGap(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(9, 150)
		r.settle()
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = -1 })
		r.produce(16, 150)
		r.await("the uploads", func() bool { return r.state().End() == 48 })
		s := r.segments()
		r.lose(s[1:]...)
		r.restart()
		prints(t, []error{errNotLocal, nil, nil, nil})(r.repairs())
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		r.settle()
		prints(t, "[1]")(r.unreadable(s))
	})
}

// A probe does not see the changed byte.
func TestCorruptObjectIsNotEvictedBeforeItsRepair(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		verificationOf(r).spoil(r.uploadFive()[2].Log(), flipMiddle)
		r.level.Store(featurelevel.Tiering)
		prints(t, []error{ErrRepairLevel})(r.repairs())
		r.level.Store(featurelevel.Evidence)
		r.store.set("a", only("put", outage))
		prints(t, true)(errors.Is(errors.Join(r.repairs()...), errOutage))
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		time.Sleep(time.Minute)
		prints(t, 16, 2)(r.state().Local, len(r.service.Problems()))
		r.restart()
		time.Sleep(time.Minute)
		prints(t, 16, 2)(r.state().Local, len(r.service.Problems()))
		r.store.set("a", nil)
		r.evictRest()
		prints(t, "[]")(r.state().Lost)
		r.checkObjects()
	})
}

func TestRepairChecksTheNewObjects(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.lose(r.uploadFive()[2])
		r.store.set("a", only("put", func(context.Context, string, string, func() error) error { return nil }))
		prints(t, true)(errors.Is(errors.Join(r.repairs()...), ErrOtherCopy))
	})
}

func TestStoreThatKeepsNothingGetsFewUploads(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.store.set("a", only("put", func(context.Context, string, string, func() error) error { return nil }))
		r.produce(5, 150)
		time.Sleep(10 * time.Minute)
		prints(t, 0, true)(r.state().Local, r.store.count("put") <= 2*8)
	})
}

func TestEvictionNeedsTheOtherNodes(t *testing.T) {
	has := func(node int32) ProbeResult { return ProbeResult{Node: node, Store: "a", Stored: 40} }
	misses := func(node int32) ProbeResult { return ProbeResult{node, "b", 8, "gone", true} }
	f := func(leaderMisses bool, want string, others ...ProbeResult) {
		withRig(t, func(t *testing.T, r *rig) {
			if s := r.uploadFive(); leaderMisses {
				r.lose(s[1])
			}
			r.store.set("a", nil)
			r.others.Store(&others)
			r.evictOnly(8, false)
			time.Sleep(time.Minute)
			if err := r.service.Problems()[0].Err; !strings.Contains(err.Error(), want) || r.store.count("put") > 0 {
				t.Errorf("%d writes and %q, want none and %q", r.store.count("put"), err, want)
			}
			if leaderMisses {
				r.others.Store(&[]ProbeResult{misses(2)})
				r.await("another upload", func() bool { return r.store.count("put") > 0 })
			}
			r.others.Store(&[]ProbeResult{has(2)})
			r.evictRest()
		})
	}
	f(false, ": node 3 (b) must be on another copy", misses(3))
	f(false, ": node 1 (/bucket) must be on another copy", misses(2), misses(3))
	f(true, ": node 1 (/bucket) must be on another copy", has(2), has(3))
	f(false, "no other replica confirms them; node 3 reports: denied", ProbeResult{Node: 3, Stored: 8, Error: "denied"})
}

package tiering

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

var errOutage = errors.New("the store is down")

func outage(context.Context, string, string, func() error) error { return errOutage }

// withRig runs a test in simulated time, on a partition whose segments hold four batches of 150 bytes.
func withRig(t *testing.T, test func(*testing.T, *rig)) {
	simulate(t, func(t *testing.T) { test(t, newRig(t, 1000, 4<<20)) })
}

func (r *rig) deleteRecords(offset int64) {
	_, err := r.p.DeleteRecords(offset)
	r.must(err)
}

func TestRestartAtEachRequest(t *testing.T) {
	for at, reached := int64(0), true; reached; at++ {
		simulate(t, func(t *testing.T) {
			r := newRig(t, 1000, 4<<20)
			var requests atomic.Int64
			var stuck atomic.Bool
			r.store.set("a", func(ctx context.Context, _, _ string, do func() error) error {
				if requests.Add(1)-1 != at/2 {
					return do()
				}
				if at%2 == 1 {
					_ = do()
				}
				stuck.Store(true)
				<-ctx.Done()
				return ctx.Err()
			})
			reached = false
			for _, step := range []func(){func() { r.produce(13, 150) }, func() { r.deleteRecords(9) }, func() { r.deleteRecords(25) }} {
				step()
				if time.Sleep(3 * time.Second); stuck.Swap(false) {
					reached = true
					r.restart()
				}
				r.settle()
			}
			r.store.set("a", nil)
			r.checkObjects()
			if s := r.state(); s.Store != "" || s.Start != 25 {
				t.Errorf("after a restart at request %d: %+v", at/2, s)
			}
		})
	}
}

// checkSearch compares both searches with a scan of what was written.
func (r *rig) checkSearch(ts int64) {
	start := r.state().Start
	first, greatest := [2]int64{-1, -1}, [2]int64{-1, -1}
	for _, b := range r.batches {
		r.must(record.Records(b, func(offset, timestamp int64, _, _ []byte) bool {
			if offset >= start && first[0] < 0 && timestamp >= ts {
				first = [2]int64{offset, timestamp}
			}
			if offset >= start && timestamp > greatest[1] {
				greatest = [2]int64{offset, timestamp}
			}
			return true
		}))
	}
	expect := func(want [2]int64) func(int64, int64, int32, bool, error) {
		return func(offset, timestamp int64, _ int32, ok bool, err error) {
			if r.state().Start == start && !errors.Is(err, partition.ErrStorage) && (err != nil || ok != (want[0] >= 0) || ok && [2]int64{offset, timestamp} != want) {
				r.t.Fatalf("a search gives %d, %d, %v, %v; want %v; state %+v", offset, timestamp, ok, err, want, r.state())
			}
		}
	}
	expect(first)(r.p.OffsetForTimestamp(r.t.Context(), ts))
	expect(greatest)(r.p.MaxTimestamp(r.t.Context()))
}

func flaky(seed uint64) hook {
	var requests atomic.Uint64
	return func(_ context.Context, _, _ string, do func() error) error {
		rnd := rand.New(rand.NewPCG(seed, requests.Add(1)))
		time.Sleep(time.Duration(rnd.IntN(200)) * time.Millisecond)
		switch rnd.IntN(20) {
		case 0:
			return errOutage
		case 1:
			_ = do()
			return errOutage
		}
		return do()
	}
}

func TestRandomHistories(t *testing.T) {
	first, count := testseed.Range(t, 8)
	for seed := first; seed < first+uint64(count); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				rnd, began, deleted := rand.New(rand.NewPCG(seed, 0)), time.Now().UnixMilli(), int64(0)
				r.store.set("a", flaky(seed))
				for range 600 {
					o, _ := r.p.Offsets()
					switch n := rnd.IntN(100); {
					case o.Start != deleted:
						t.Fatalf("the log starts at %d, want %d", o.Start, deleted)
					case n < 30:
						r.write(partition.Write{Batch: twoRecords(rnd.IntN(400), began+rnd.Int64N(500_000))})
					case n < 45:
						r.transact(rnd.IntN(400))
					case n < 52:
						r.endTransaction(n%2 == 0)
					case n < 54:
						deleted += rnd.Int64N((o.HighWatermark-o.Start)/2 + 1)
						r.deleteRecords(deleted)
					case n < 55:
						r.restart()
					case n < 62:
						r.checkSearch(began + rnd.Int64N(500_000))
					case n < 80 && o.LastStable > o.Start:
						if _, err := r.read(o.Start+rnd.Int64N(o.LastStable-o.Start), rnd.IntN(2000)); !errors.Is(err, partition.ErrStorage) {
							r.must(err)
						}
					default:
						time.Sleep(time.Duration(rnd.IntN(2000)) * time.Millisecond)
					}
				}
				r.endTransaction(false)
				r.store.set("a", nil)
				r.restart()
				r.settle()
				r.readAll(700)
				if r.checkObjects(); r.store.count("range") == 0 {
					t.Error("nothing was read from the store")
				}
			})
		})
	}
}

func TestRetentionAcrossRuns(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for range 11 {
			r.produce(100, 900) // one segment each
			r.settle()
		}
		if r.restart(); len(r.state().Runs) != 2 {
			t.Fatalf("%d runs, want 2", len(r.state().Runs))
		}
		r.readAll(1 << 20)
		// Uploaded segments that are still local must count once.
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = -1 })
		r.produce(20, 900)
		for _, keep := range []int64{700, 50, 5} {
			r.configure(func(s *partition.Settings) { s.RetentionBytes = keep * int64(len(r.batches[0])) })
			time.Sleep(5 * time.Second)
			if o, _ := r.p.Offsets(); o.HighWatermark-o.Start != 2*keep || len(r.segments()) != int(keep-1) {
				t.Fatalf("offsets %+v and %d remote segments, want %d batches", o, len(r.segments()), keep)
			}
			r.checkObjects()
		}
	})
}

func TestRetentionByTime(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.configure(func(s *partition.Settings) {
			s.RetentionTime, s.Remote.LocalTime, s.Remote.LocalBytes = 100*time.Second, 10*time.Second, -1
		})
		expect := func(after time.Duration, start, local, end int64) {
			t.Helper()
			if time.Sleep(after * time.Second); r.state().Start != start || r.state().Local != local || r.state().End() != end {
				t.Fatalf("state %+v, want offsets %d, %d and %d", r.state(), start, local, end)
			}
		}
		r.produce(10, 150)
		expect(5, 0, 0, 16)
		expect(45, 0, 20, 20) // the active segment too
		r.produce(10, 150)
		expect(55, 20, 40, 40)
		r.checkObjects()
		r.store.set("a", outage)
		r.produce(10, 150)
		expect(30, 20, 40, 40)
		expect(80, 60, 60, 60) // retention frees the disk without the store
		r.store.set("a", nil)
		r.settle()
		r.checkObjects()
	})
}

func TestNothingIsEvictedForAnotherStore(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = -1 })
		r.produce(9, 150)
		r.await("two uploads", func() bool { return r.state().End() == 16 })
		r.store.set("a", func(_ context.Context, _, name string, do func() error) error {
			if strings.HasSuffix(name, ".log") { // the directory is unmounted during an upload
				r.store.set("", nil)
			}
			return do()
		})
		r.produce(8, 150)
		r.await("the problem", func() bool { return len(r.service.Problems()) > 0 })
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1 })
		r.deleteRecords(8)
		time.Sleep(time.Minute)
		if s := r.state(); s.End() != 16 || s.Local != 8 || r.store.count("put")+r.store.count("delete") > 0 || r.p.Tier().Status().Lag < time.Minute {
			t.Fatalf("state %+v after %d writes and %d deletions", s, r.store.count("put"), r.store.count("delete"))
		}
		r.store.set("a", nil)
		r.settle()
		r.checkObjects()
		r.await("the problems to end", func() bool { return len(r.service.Problems()) == 0 })
	})
}

// TestLateUploadIsNotRecorded resumes an upload after a later leader has abandoned it.
func TestLateUploadIsNotRecorded(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		resume := make(chan struct{})
		r.store.set("a", func(_ context.Context, _, _ string, do func() error) error { <-resume; return do() })
		r.produce(5, 150)
		r.await("an upload", func() bool { return r.state().Pending.ID != 0 })
		late := r.state().Pending
		r.must(r.p.Tier().Commit(remote.Change{Begin: &remote.Begin{Name: remote.Name{ID: 1}, Store: "a"}}))
		close(resume)
		r.settle()
		if r.checkObjects(); r.segments()[0].Name == late {
			t.Error("the abandoned upload was recorded")
		}
	})
}

func TestDiscardAndEnableAgain(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.configure(func(s *partition.Settings) { s.Remote.LocalBytes = 1000 })
		r.produce(17, 150)
		r.await("eviction", func() bool { return r.state().End() == 32 && r.state().Local == 24 })
		r.configure(func(s *partition.Settings) { s.Remote.Enable, s.CleanupCompact = false, true })
		time.Sleep(time.Minute)
		if r.readAll(500); r.state().Start != 0 || r.p.Compactor().KeyMemory() != 0 {
			t.Fatalf("records were dropped or compacted without consent: %+v", r.state())
		}
		r.store.set("a", outage)
		r.configure(func(s *partition.Settings) { s.Remote.Discard, s.CleanupCompact = true, false })
		r.await("the log start", func() bool { return r.state().Start == 24 })
		r.configure(func(s *partition.Settings) {
			s.Remote = partition.RemoteSettings{Enable: true, LocalTime: -1, LocalBytes: 1}
		})
		if time.Sleep(time.Minute); r.state().Local != 24 {
			t.Fatalf("a segment was evicted to discarded objects: %+v", r.state())
		}
		r.store.set("a", nil)
		r.settle()
		r.restart()
		r.readAll(500)
		r.checkObjects()
	})
}

func TestFormerlyCompacted(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.configure(func(s *partition.Settings) { s.CleanupCompact = true })
		r.produce(13, 150)
		r.await("a compaction", func() bool { return r.p.Compactor().KeyMemory() > 0 })
		r.configure(func(s *partition.Settings) { s.CleanupCompact = false })
		if time.Sleep(time.Minute); r.store.count("put") > 0 {
			t.Fatal("a segment was uploaded before its compaction")
		}
		_, _, err := r.p.Compactor().Compact(t.Context(), partition.CompactLimits{Memory: 1 << 20})
		r.must(err)
		r.settle()
		r.batches = r.batches[11:]
		if r.readAll(500); r.state().Start != 0 || r.state().Local != 24 {
			t.Errorf("state %+v", r.state())
		}
	})
}

func TestCorruptLocalSegmentIsNotUploaded(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.configure(func(s *partition.Settings) { s.Remote.CopyDisable = true })
		r.produce(5, 150)
		time.Sleep(time.Minute)
		f, err := r.disk.OpenWrite(fmt.Sprintf("/data/p/log/%020d.log", 0))
		r.must(err)
		_, err = f.WriteAt([]byte{9}, 100)
		r.must(errors.Join(err, f.Close()))
		r.configure(func(s *partition.Settings) { s.Remote.CopyDisable = false })
		if r.await("a report", func() bool { return len(r.corrupt) > 0 }); r.store.count("put") > 0 {
			t.Error("it was uploaded")
		}
	})
}

func TestOutageCostsFewRequests(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for _, down := range []time.Duration{10 * retryMax, 0} {
			r.store.set("a", outage)
			r.produce(41, 150)
			r.await("a problem", func() bool { return len(r.service.Problems()) > 0 })
			name := r.state().Pending
			prints(t, true)(strings.Contains(r.service.Problems()[0].Err.Error(), name.Index()))
			time.Sleep(down)
			prints(t, 1, true)(r.store.count("put"), r.store.count("marker") < 30)

			// The upload resumes under another name, and the others follow without a pause.
			r.store.set("a", nil)
			r.await("the upload", func() bool { return r.state().End() > name.Base })
			synctest.Wait()
			prints(t, 0, name)(r.p.Tier().Status().LagBytes, r.state().Abandoned[0].Name)
			r.settle()
			r.await("the jobs to end", func() bool { return r.service.sweepJobs() == 0 })
		}
	})
}

func TestRunWithoutItsList(t *testing.T) {
	withVerification(t, func(t *testing.T, v *verification, s []remote.Segment) {
		for _, seg := range s[len(s)-2:] {
			v.spoil(seg.Index(), nil)
		}
		v.restart()
		v.produce(4, 900)
		v.settle()
		v.deleteRecords(s[0].Next)
		v.settle()
		prints(t, 2, 2)(len(v.state().Runs), v.store.count("delete"))
		v.deleteRecords(s[len(s)-1].Next)
		v.settle()
		prints(t, 1, 2*len(s))(len(v.state().Runs), v.store.count("delete"))
		v.readAll(1 << 20)
	})
}

func TestProgressResetsTheBackoff(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.store.set("a", only("put", func(_ context.Context, _, _ string, do func() error) error {
			if r.store.count("put")%3 == 1 { // each upload fails once
				return errOutage
			}
			return do()
		}))
		r.produce(41, 150)
		time.Sleep(10 * 3 * retryMin)
		prints(t, 80)(r.state().End())
	})
}

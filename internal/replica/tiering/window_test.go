package tiering

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

const windowReaders = 12

// sharedLink delays downloads that each take some time alone, and that share the link equally.
func sharedLink(alone time.Duration) hook {
	const step = 10 * time.Millisecond
	var sharing atomic.Int64
	return only("range", func(ctx context.Context, _, _ string, do func() error) error {
		sharing.Add(1)
		defer sharing.Add(-1)
		for left := alone; left > 0; left -= step / time.Duration(sharing.Load()) {
			if err := pace.Sleep(ctx, step); err != nil {
				return err
			}
		}
		return do()
	})
}

// firstBatches reads the first batch of some segments at once, and returns how long each took, in order.
func (r *rig) firstBatches(segments []remote.Segment) []time.Duration {
	began := time.Now()
	took := make([]time.Duration, len(segments))
	var readers sync.WaitGroup
	for i, seg := range segments {
		readers.Go(func() {
			if _, err := r.read(seg.Base, 1); err != nil {
				r.t.Errorf("after %v: %v", time.Since(began), err)
			}
			took[i] = time.Since(began)
		})
	}
	readers.Wait()
	slices.Sort(took)
	return took
}

// Each segment has one chunk, and stands for a partition.
func TestDownloadsTakeTurns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, remote.ChunkBytes, 256<<20)
		r.produce(4*windowReaders+1, 1000<<10)
		r.settle()
		segments := r.segments()[:windowReaders]
		f := func(store string, h hook, first, last time.Duration) {
			t.Helper()
			r.restart()
			r.store.set("a", h)
			if took := r.firstBatches(segments); took[0] > first || took[len(took)-1] > last {
				t.Errorf("a %s store served its readers after %v, want from %v to %v", store, took, first, last)
			}
		}
		f("narrow", sharedLink(3300*time.Millisecond), 5*time.Second, 45*time.Second)
		f("quick", only("range", latency(100*time.Millisecond)), 100*time.Millisecond, 400*time.Millisecond)
		f("distant", only("range", latency(3*time.Second)), 5*time.Second, 14*time.Second)
	})
}

// chunksInWindow returns the window's size after downloads that ran one after the other, while more were waiting.
func chunksInWindow(durations ...time.Duration) int64 {
	var w window
	now := time.Now()
	for _, took := range durations {
		turn := w.start(remote.ChunkBytes, now)
		w.hasRoom(w.limit, now)
		now = now.Add(took)
		w.finish(turn, false, now)
	}
	return w.limit / remote.ChunkBytes
}

func TestLongDownloadCountsOnlyWhenItRepeats(t *testing.T) {
	const long, quick = 9 * time.Second, 3 * time.Second
	afterStall := chunksInWindow(long, quick, long)
	ofSlowStore := chunksInWindow(long, long, long, long)
	prints(t, 1, 4)(afterStall, ofSlowStore)
}

func TestHangingDownloadsLeaveRoom(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, remote.ChunkBytes, 256<<20)
		r.produce(4*windowReaders+1, 1000<<10)
		r.settle()
		segments := r.segments()[:windowReaders]
		r.restart()
		r.store.set("a", only("range", func(ctx context.Context, op, name string, do func() error) error {
			if strings.HasSuffix(name, segments[0].Log()) {
				return do()
			}
			return hang(ctx, op, name, do)
		}))
		var readers sync.WaitGroup
		for _, seg := range segments[1:] {
			readers.Go(func() { _, _ = r.read(seg.Base, 1) })
		}
		readers.Wait()
		if took := r.firstBatches(segments[:1])[0]; took > minPatience+sweepInterval {
			t.Errorf("the reader of a sound object waited for %v", took)
		}
	})
}

func TestSearchesDoNotTakeTurns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, remote.ChunkBytes, 256<<20)
		var times []int64
		for range windowReaders {
			time.Sleep(time.Second)
			times = append(times, time.Now().UnixMilli())
			r.produce(4, 1000<<10)
		}
		r.produce(1, 1000<<10)
		r.settle()
		r.restart()
		const each = 1500 * time.Millisecond
		r.store.set("a", only("range", latency(each)))
		began := time.Now()
		var searches sync.WaitGroup
		for _, at := range times {
			searches.Go(func() {
				if _, _, _, found, err := r.p.OffsetForTimestamp(t.Context(), at); !found || err != nil {
					t.Errorf("found %v: %v", found, err)
				}
			})
		}
		searches.Wait()
		prints(t, each, windowReaders)(time.Since(began), r.store.count("range"))
	})
}

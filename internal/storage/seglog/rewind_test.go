package seglog

import (
	"context"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestRewindKeepsFilesUntilTheNextManifest(t *testing.T) {
	r := newRig(t, 10)
	old := r.State()
	r.Rewind(1)
	r.add(6)
	expect.NoError(t, r.SyncTo(old), r.RemoveObsolete(old), r.SyncTo(r.State()), r.RemoveExpired(1, 4))
	r.holds(0, 6)
	expect.NoError(t, r.RemoveAllExpired(1, 6))
	r.crash(old)
	expect.NoError(t, r.disk.Remove(startMarker("log", segmentKey{6, generationsPerLife})))
	r.holds(0, 10)

	r.Rewind(1)
	r.add(6)
	expect.NoError(t, r.SyncTo(r.State()), r.RemoveObsolete(r.State()))
	expect.That(r.files("log", ".log")).Is(t, "[0-10000000000 4-10000000000]")
	r.restart()
	r.holds(0, 6)
}

func TestStartMarkersHoldForOneLife(t *testing.T) {
	r := newRig(t, 10)
	expect.NoError(t, r.RemoveExpired(0, 8))
	r.Rewind(1)
	r.add(10)
	r.restart()
	expect.NoError(t, r.RemoveExpired(0, 8))
	r.holds(0, 10)
	st := r.State()
	expect.NoError(t, r.RemoveExpired(1, 4), r.RemoveObsolete(st))
	expect.That(r.files("log", ".start")).Is(t, "[4-10000000000]")
	r.crash(st)
	r.holds(4, 10)
}

func TestRewindDuringCompaction(t *testing.T) {
	r := newRig(t, 10)
	old := r.State()
	rewind := sync.OnceFunc(func() { r.Rewind(2); r.add(9) })
	req := CompactRequest{Seq: 1, UpTo: 8, SegmentBytes: 800, Memory: 1 << 20, Wait: func(context.Context, int) error {
		if len(r.files("log", ".log")) > 3 { // it has begun to write
			rewind()
		}
		return nil
	}}
	for range 2 {
		expect.NoError(t, errOf(r.Compact(t.Context(), req)), r.SyncTo(r.State()), r.RemoveObsolete(r.State()))
		expect.That(r.Compacted(), len(r.files("log", ".log"))).Is(t, Compacted{Seq: 2, Generation: generationsPerLife}, 3)
		r.holds(0, 9)
	}
	old.Compacted.Seq = 3
	expect.That(r.Graft(t.Context(), 0, old, nil)).Is(t, ErrNoGraft)
}

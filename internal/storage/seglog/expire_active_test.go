package seglog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// A replica that removes its active segment, crashes and replays keeps the segment boundaries of one that
// does not, and every record that it has not been told to remove.
func TestRemovedActiveSegmentKeepsBoundaries(t *testing.T) {
	rnd, mem := rand.New(rand.NewPCG(testseed.For(t), 0)), vfs.NewMem()
	opts := Options{Dir: "d", Writer: tinyWriter(t), SegmentBytes: 8 << 10, FS: vfs.NewMem()}
	other := mustOpen(t, opts, State{})
	opts.FS = mem
	full := mustOpen(t, opts, State{})
	var manifest State
	var replay []func(*Log)
	var expired int64
	apply := func(entry func(*Log)) {
		entry(other)
		entry(full)
		replay = append(replay, entry)
	}
	for range 3000 {
		_, next := other.Offsets()
		switch rnd.IntN(16) {
		case 0:
			base, _ := other.Active()
			apply(func(l *Log) { l.Roll(base) })
		case 1:
			start := next - rnd.Int64N(8)
			apply(func(l *Log) { l.SetStart(start) })
		case 2:
			apply(func(l *Log) { l.Skip(next + 2) })
		case 3:
			manifest, replay = full.State(), nil
			expect.NoError(t, errors.Join(full.SyncTo(manifest), full.RemoveObsolete(manifest)))
		case 4:
			expired = next
			expect.NoError(t, errors.Join(full.SyncTo(full.State()), full.RemoveAllExpired(0, next+rnd.Int64N(3))))
			expect.That(full.Size()).Is(t, int64(0))
		case 5:
			expect.NoError(t, full.Close())
			mem.Crash(rnd)
			full = mustOpen(t, opts, manifest)
			for _, entry := range replay {
				entry(full)
			}
		default:
			batch := encode(t, 0, []rec{{Value: make([]byte, rnd.IntN(2000))}})
			apply(func(l *Log) { expect.NoError(t, l.Append(batch, next, 0)) })
		}
		got, want := full.State(), other.State()
		expect.NoError(t, got.Validate())
		base, active := other.Active()
		expect.That(full.Active()).Is(t, base, active)
		lacks := func(s SegmentInfo) bool { return s.Base >= expired && !slices.Contains(got.Segments, s) }
		if got.Start > max(want.Start, expired) || slices.ContainsFunc(want.Segments, lacks) {
			t.Fatalf("with all below %d expired, it has %+v, and the other %+v", expired, got, want)
		}
	}
}

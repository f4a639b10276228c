package seglog

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestCompactModel drives a log through random updates, deletes, compactions,
// log starts and crashes, and compares it with a map, and with a second log that
// compacts the same with another amount of memory and without crashes.
func TestCompactModel(t *testing.T) {
	seeds := uint64(10)
	if testing.Short() {
		seeds = 3
	}
	first := testseed.For(t)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			t.Parallel()
			compactModel(t, seed)
		})
	}
}

func compactModel(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 7))
	mem := dirs(t)
	opts := Options{FS: mem, Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 4000, IndexInterval: 256}
	l := mustOpen(t, opts, State{})
	twinOpts := opts
	twinOpts.FS = dirs(t)
	twin := mustOpen(t, twinOpts, State{})
	k := &keyed{r: r}
	keys := 5 + r.IntN(3000)
	durable := State{}
	var since []func(l *Log) // what happened after durable
	end := int64(0)
	do := func(fn func(l *Log)) {
		fn(l)
		fn(twin)
		since = append(since, fn)
	}
	for range 400 {
		switch n := r.IntN(100); {
		case n < 70:
			b := k.batch(t, keys)
			do(func(l *Log) {
				_, next := l.Offsets()
				if err := l.Append(b, next, 1); err != nil {
					t.Fatal(err)
				}
			})
		case n < 73:
			if base, ok := l.Active(); ok {
				do(func(l *Log) { l.Roll(base) })
			}
		case n < 82:
			end = max(end, upTo(l.State()))
			k.seq++
			k.now += 100
			q := CompactRequest{Seq: k.seq, UpTo: end, SegmentBytes: 4000, Now: k.now, Horizon: k.now + 300}
			do(func(l *Log) {
				q := q
				q.Memory = 1 << 20
				if l != twin {
					q.Memory = 1 // as little as there is: several passes
				}
				compactNow(t, l, q)
			})
		case n < 84:
			start, next := l.Offsets()
			at := start + r.Int64N(next-start+1)/4
			do(func(l *Log) { l.SetStart(at) })
		case n < 92:
			st := l.State()
			if err := l.SyncTo(st); err != nil {
				t.Fatal(err)
			}
			durable, since = st, nil
			if r.IntN(2) == 0 {
				if err := l.RemoveObsolete(st); err != nil {
					t.Fatal(err)
				}
			}
		case n < 96:
			checkCompacted(t, l, k.all, l.State().Compacted.UpTo)
			checkTimesLeft(t, l, readAllRecords(t, l, k.all), r)
		default:
			if r.IntN(2) == 0 {
				mem.Crash(r)
			}
			l.Close()
			l = mustOpen(t, opts, durable)
			for _, fn := range since {
				fn(l)
			}
		}
	}
	checkCompacted(t, l, k.all, l.State().Compacted.UpTo)
	a, b := l.State(), twin.State()
	if !slices.Equal(a.Segments, b.Segments) || a.Compacted != b.Compacted {
		t.Fatalf("two replicas differ:\n%+v\n%+v", a, b)
	}
	p := l.Pin()
	for _, info := range a.Segments {
		if err := p.Prove(info.Base); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestCompactCrashes crashes at every operation of a compaction, with and without
// a manifest in the middle of it, and finishes it after the restart.
func TestCompactCrashes(t *testing.T) {
	seed := testseed.For(t)
	w := tinyWriter(t)
	n := int64(1)
	for ; compactCrash(t, w, seed, n); n++ {
		if n > 2000 {
			t.Fatal("it never ends")
		}
	}
	t.Logf("crashed at %d operations", n-1)
}

func compactCrash(t *testing.T, w *Writer, seed uint64, n int64) (crashed bool) {
	r := rand.New(rand.NewPCG(seed, uint64(n)))
	mem := dirs(t)
	opts := Options{FS: mem, Dir: "p/log", Writer: w, SegmentBytes: 4000, IndexInterval: 256}
	l := mustOpen(t, opts, State{})
	k := &keyed{r: rand.New(rand.NewPCG(seed, 3))}
	for range 120 {
		k.append(t, l, 400)
	}
	st := l.State()
	if err := l.SyncTo(st); err != nil {
		t.Fatal(err)
	}
	q := CompactRequest{Seq: 1, UpTo: upTo(st), SegmentBytes: 4000, Now: k.now, Horizon: k.now + 10, Memory: 1 << 20}
	middle := r.IntN(2) == 0
	q.Wait = func(ctx context.Context, _ int) error {
		if now := l.State(); middle && now.Compacted.Done > 0 {
			middle = false
			if err := l.SyncTo(now); err == nil {
				st = now
				if err := l.RemoveObsolete(now); err != nil && !mem.Crashed() {
					t.Error(err)
				}
			}
		}
		return context.Cause(ctx)
	}
	mem.ArmCrash(n)
	_, err := l.Compact(t.Context(), q)
	if crashed = mem.Crashed(); !crashed && err != nil {
		t.Fatal(err)
	}
	l.Close()
	mem.Crash(r)
	l = mustOpen(t, opts, st)
	checkCompacted(t, l, k.all, 0)
	q.Wait = nil
	compactNow(t, l, q)
	checkCompacted(t, l, k.all, q.UpTo)
	st = l.State()
	if err := errors.Join(l.SyncTo(st), l.RemoveObsolete(st)); err != nil {
		t.Fatal(err)
	}
	names, err := mem.List("p/log")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if key, index, ok := parseName(name); ok && !index && !slices.ContainsFunc(st.Segments, func(i SegmentInfo) bool { return i.key() == key }) {
			t.Fatalf("%s is left, but not in the state", name)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return crashed
}

package wal

import (
	"testing"
)

// TestTailKeepsWhatIsNotApplied: beyond its budget, but not without bounds, and no longer than
// until it is applied; not for small entries, and not after a restart.
func TestTailKeepsWhatIsNotApplied(t *testing.T) {
	opts := small(newMem(t))
	opts.FileSize, opts.SizeLimit, opts.TailBytes = 1<<20, 8<<20, 64<<10
	l := open(t, opts)
	g, next := l.Group(1), uint64(1)
	store := func(n, size int) int64 {
		t.Helper()
		for range n {
			must(t, g.StoreLog(entry(next, 1, size)))
			next++
		}
		return l.Stats().CacheBytes
	}
	const cost = wantedMin + cachedOverhead
	if held := store(100, wantedMin/2); held > opts.TailBytes {
		t.Errorf("%d bytes for small entries", held)
	}
	if held := store(40, wantedMin); held < 40*cost {
		t.Errorf("%d bytes for 40 entries that are not applied", held)
	}
	if held := store(40, wantedMin); held > wantedFactor*opts.TailBytes {
		t.Errorf("%d bytes, with a budget of %d", held, opts.TailBytes)
	}
	g.Applied(next - 1)
	if held := store(1, wantedMin); held > opts.TailBytes {
		t.Errorf("%d bytes once all but one are applied", held)
	}
	must(t, l.Close())
	if held := open(t, opts).Stats().CacheBytes; held > opts.TailBytes {
		t.Errorf("%d bytes after a restart", held)
	}
}

// Package testseed gives randomised tests their seeds. They are fixed unless RAFTSMAN_SEED is set, so
// an old bug cannot fail an unrelated change. `make soak` sets a new one for each run.
package testseed

import (
	"iter"
	"os"
	"strconv"
	"testing"
)

// For returns the test's seed, and logs it.
func For(t testing.TB) uint64 {
	t.Helper()
	seed := number(t, "RAFTSMAN_SEED", 1)
	t.Logf("RAFTSMAN_SEED=%d", seed)
	return seed
}

// Range returns the first of a test's consecutive seeds and their number, which is n unless
// RAFTSMAN_CASES is set.
func Range(t testing.TB, n int) (first uint64, count int) {
	t.Helper()
	return For(t), int(number(t, "RAFTSMAN_CASES", uint64(n)))
}

// Each yields the seeds of Range.
func Each(t testing.TB, n int) iter.Seq[uint64] {
	t.Helper()
	first, count := Range(t, n)
	return func(yield func(uint64) bool) {
		for i := range uint64(count) {
			if !yield(first + i) {
				return
			}
		}
	}
}

func number(t testing.TB, variable string, fallback uint64) uint64 {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s=%s: use a whole number that is not negative", variable, text)
	}
	return n
}

package cluster

import (
	"testing"
)

func TestRounded(t *testing.T) {
	for n, want := range map[int64]int64{0: 0, 7: 7, 99: 99, 100: 100, 104: 100, 105: 110, 12345: 12000, 99900: 100000, 1 << 40: 1100000000000} {
		if got := Round(n); got != want {
			t.Errorf("%d: got %d, want %d", n, got, want)
		}
	}
}

package nodehealth

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestStallsAreAveraged(t *testing.T) {
	var h stallHistory
	for _, c := range []struct{ second, stalled, want int }{{0, 7, 0}, {2, 9, 20}, {10, 15, 80}, {12, 15, 60}, {20, 15, 0}, {21, 60, 100}, {120, 60, 0}} {
		expect.That(h.percent(time.Unix(int64(c.second), 0), time.Duration(c.stalled)*time.Second)).Is(t, c.want)
	}
}

package leadership

import (
	"testing"
	"time"
)

// TestDrainWaitsForLateReplicas: for a while since there was something else to do, however
// long the drain has taken by then.
func TestDrainWaitsForLateReplicas(t *testing.T) {
	began := time.Unix(1000, 0)
	w := drainWait{busy: began}
	for _, c := range []struct {
		after time.Duration
		round tally
		over  bool
	}{
		{0, tally{moved: 3, late: 1}, false},
		{5 * time.Second, tally{left: 1}, false},
		{6 * time.Second, tally{late: 1}, false},
		{7 * time.Second, tally{moved: 1}, false},
		{10 * time.Second, tally{late: 1}, false},
		{11 * time.Second, tally{late: 1}, true},
		{11 * time.Second, tally{}, true},
	} {
		if over := w.over(c.round, began.Add(c.after)); over != c.over {
			t.Errorf("after %v, %+v: over is %t", c.after, c.round, over)
		}
	}
}

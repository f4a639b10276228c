package partition

import (
	"testing"
	"time"
)

func TestLoad(t *testing.T) {
	for name, c := range map[string]struct {
		work, lasts time.Duration // work in each 100 ms
		overloaded  bool
	}{
		"mostly at work": {60 * time.Millisecond, 11 * time.Second, true},
		"mostly idle":    {40 * time.Millisecond, time.Minute, false},
		"a burst":        {100 * time.Millisecond, 4 * time.Second, false},
	} {
		var l load
		now := time.Unix(1_700_000_000, 0)
		for end := now.Add(c.lasts); now.Before(end); now = now.Add(100 * time.Millisecond) {
			l.add(now, now.Add(c.work))
		}
		if l.excessive(now) != c.overloaded {
			t.Errorf("%s: overloaded is %t", name, !c.overloaded)
		}
		later := now.Add(2 * loadWindow)
		if l.add(later, later); l.excessive(later) {
			t.Errorf("%s: overloaded after a pause", name)
		}
	}
}

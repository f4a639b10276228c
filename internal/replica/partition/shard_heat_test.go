package partition

import "testing"

func TestHeat(t *testing.T) {
	for name, c := range map[string]struct {
		bytes   int // bytes per second
		seconds int64
		hot     bool
	}{
		"fast for a minute": {hotRate, 62, true},
		"a burst":           {10 * hotRate, 30, false},
		"slow":              {hotRate / 2, 300, false},
	} {
		var h heat
		const begin = 1_700_000_000_000
		for second := range c.seconds {
			h.add(begin+1000*second, c.bytes)
		}
		if now := begin + 1000*c.seconds; now < h.until.Load() != c.hot || now+3*hotWindow.Milliseconds() < h.until.Load() {
			t.Errorf("%s: hot for %d ms more", name, h.until.Load()-now)
		}
	}
}

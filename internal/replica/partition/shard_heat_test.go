package partition

import (
	"testing"
	"time"
)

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

func TestShardReportsItsLoad(t *testing.T) {
	e, r := expect{t}, newSmallShard(t)
	s, batch := r.shard, len(batchOf(t, 1))
	s.cfg.Now = func() time.Time { return time.UnixMilli(r.now) }
	s.warm(r.now, 60*busyRate-3*batch)
	e.prints(false)(s.Busy())
	r.write(1)
	for _, p := range s.Partitions() {
		p.heat.add(r.now, 60*hotRate)
	}
	e.prints(true, "[]")(s.Busy(), s.Hot())
	r.now += hotWindow.Milliseconds()
	r.write(1)
	r.write(2)
	r.apply(encodeSeal(0, Split{Into: 10, Partitions: []Identity{identityOf(2)}}), nil)
	e.prints(true, "[1]")(s.Busy(), s.Hot())
	r.now += 2 * hotWindow.Milliseconds()
	e.prints(false, "[]")(s.Busy(), s.Hot())
}

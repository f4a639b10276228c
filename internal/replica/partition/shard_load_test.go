package partition

import (
	"testing"
	"time"
)

func TestLoad(t *testing.T) {
	for name, c := range map[string]struct {
		work, lasts time.Duration // work in each 100 ms
		waits       uint64        // for the disk, in each 100 ms
		overloaded  bool
	}{
		"mostly at work":       {60 * time.Millisecond, 11 * time.Second, 0, true},
		"waiting for the disk": {100 * time.Millisecond, time.Minute, 1, false},
		"mostly idle":          {40 * time.Millisecond, time.Minute, 0, false},
		"a burst":              {100 * time.Millisecond, 4 * time.Second, 0, false},
	} {
		var l load
		var waits uint64
		now := time.Unix(1_700_000_000, 0)
		for end := now.Add(c.lasts); now.Before(end); now = now.Add(100 * time.Millisecond) {
			waits += c.waits
			l.add(now, now.Add(c.work), waits)
		}
		if l.excessive(now) != c.overloaded {
			t.Errorf("%s: overloaded is %t", name, !c.overloaded)
		}
		later := now.Add(2 * loadWindow)
		if l.add(later, later, waits); l.excessive(later) {
			t.Errorf("%s: overloaded after a pause", name)
		}
	}
}

func TestSplitEndsAnOverload(t *testing.T) {
	e, r := expect{t}, newSmallShard(t)
	r.shard.load.add(time.Now().Add(-loadWindow), time.Now().Add(loadWindow), 0)
	e.prints(true)(r.shard.Overloaded())
	r.apply(encodeSeal(0, Split{Into: 10, Partitions: []Identity{identityOf(2)}}), nil)
	e.prints(false)(r.shard.Overloaded())
}

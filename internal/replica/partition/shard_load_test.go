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
			l.add(loadSample{began: now, ended: now.Add(c.work), waits: waits})
		}
		if l.overloaded.holds(now) != c.overloaded {
			t.Errorf("%s: overloaded is %t", name, !c.overloaded)
		}
		later := now.Add(2 * loadWindow)
		l.add(loadSample{began: later, ended: later, waits: waits})
		if l.overloaded.holds(later) {
			t.Errorf("%s: overloaded after a pause", name)
		}
	}
}

func TestBacklog(t *testing.T) {
	type phase struct {
		lasts, every time.Duration // every: between commits
		bytes        int           // of each commit
		backlog      bool
		waits        uint64 // for the disk, in each commit
	}
	const commit, second = 50 * time.Millisecond, time.Second
	saturated := func(lasts time.Duration) phase {
		return phase{lasts: lasts, every: commit, bytes: 4 << 20, backlog: true}
	}
	keepingUp := func(lasts time.Duration) phase { return phase{lasts: lasts, every: commit, bytes: 1 << 20} }
	outage := phase{lasts: 9 * second, every: 9 * second, bytes: 4 << 20, backlog: true}
	for name, c := range map[string]struct {
		phases []phase // repeated for five minutes
		want   bool
	}{
		"slow commits at full load":     {[]phase{saturated(second)}, true},
		"mostly at full load":           {[]phase{saturated(2 * second), keepingUp(second)}, true},
		"slow commits at ordinary load": {[]phase{keepingUp(second)}, false},
		"short peaks":                   {[]phase{saturated(second), keepingUp(2 * second)}, false},
		"bursts":                        {[]phase{saturated(15 * second), keepingUp(20 * second)}, false},
		"a stuck disk or a lost quorum": {[]phase{outage, saturated(second)}, false},
		"too slow for two busy halves":  {[]phase{{lasts: second, every: commit, bytes: 100 << 10, backlog: true}}, false},
		"the disk's bandwidth":          {[]phase{saturated(5 * second), {lasts: commit, every: commit, backlog: true, waits: 1}}, false},
	} {
		var l load
		sample := loadSample{ended: time.Unix(1_700_000_000, 0)}
		ever := false
		for end := sample.ended.Add(5 * time.Minute); sample.ended.Before(end); {
			for _, p := range c.phases {
				for range p.lasts / p.every {
					now := sample.ended.Add(p.every)
					sample = loadSample{began: now, ended: now, bytes: p.bytes, backlog: p.backlog, waits: sample.waits + p.waits}
					l.add(sample)
					ever = ever || l.backlogged.holds(now)
				}
			}
		}
		if ever != c.want {
			t.Errorf("%s: backlogged is %t", name, ever)
		}
		if l.backlogged.holds(sample.ended.Add(2 * loadWindow)) {
			t.Errorf("%s: backlogged after a pause", name)
		}
	}
}

func TestBacklogNeedsAFullEntryOfSeveralPartitions(t *testing.T) {
	hasBacklog := func(sizes ...int) bool {
		var q Queue
		for _, size := range sizes {
			q.pushLocked(new(Partition), pending{Write: Write{Batch: make([]byte, size)}})
		}
		return q.hasBacklog()
	}
	expect{t}.prints(false, false, true)(hasBacklog(100<<10, 100<<10), hasBacklog(8<<20), hasBacklog(1<<20, 100))
}

func TestApplyingSamplesTheBacklog(t *testing.T) {
	e, r := expect{t}, newSmallShard(t)
	l := &r.shard.load
	sampled := func() (backlog, bytes bool) {
		l.restart(time.Now())
		l.last = time.Now().Add(-time.Millisecond)
		r.write(1)
		return l.window.backlog > 0, l.window.bytes > 0
	}
	e.prints(false, true)(sampled())
	for range 2 {
		r.shard.group.queue.pushLocked(new(Partition), pending{Write: Write{Batch: make([]byte, maxEntryBytes)}, done: func(AppendResult) {}})
	}
	e.prints(true, true)(sampled())
}

func TestSplitEndsAnOverload(t *testing.T) {
	e, r := expect{t}, newSmallShard(t)
	r.shard.load.overloaded.extend(time.Now())
	r.shard.load.backlogged.extend(time.Now())
	e.prints(true, true)(r.shard.Overloaded(), r.shard.Backlogged())
	r.apply(encodeSeal(0, Split{Into: 10, Partitions: []Identity{identityOf(2)}}), nil)
	e.prints(false, false)(r.shard.Overloaded(), r.shard.Backlogged())
}

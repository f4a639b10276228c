package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// pipePath commits entries one after the other at a rate, and then takes a fixed delay.
type pipePath struct {
	delay   time.Duration
	rate    float64 // bytes per second
	backlog unsent
}

func (p *pipePath) unloadedCommit() time.Duration { return p.delay }
func (p *pipePath) unsent() unsent                { return p.backlog }

const windowEntry = 1 << 20

// saturate keeps a window full for some time. It returns the rate of the last second, as a share of the
// path's, the longest commit in it, and the most entries that were in flight then.
func (p *pipePath) saturate(w *Window, span time.Duration) (share float64, longest time.Duration, most int) {
	type flight struct {
		ticket      Ticket
		began, ends time.Duration
	}
	var flights []flight
	var now, busyUntil time.Duration
	for now < span || len(flights) > 0 {
		if open, _ := w.open(); open && now < span {
			busyUntil = max(busyUntil, now) + time.Duration(windowEntry/p.rate*float64(time.Second))
			flights = append(flights, flight{w.Enter(windowEntry), now, busyUntil + p.delay})
			continue
		}
		f := flights[0]
		now = f.ends
		if span-time.Second <= now && now < span {
			share += windowEntry / p.rate
			longest = max(longest, now-f.began)
			most = max(most, len(flights))
		}
		flights = flights[1:]
		w.Leave(f.ticket, now-f.began)
	}
	return share, longest, most
}

func TestWindowFollowsRateAndDelay(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		path    pipePath
		longest time.Duration
		most    int
	}{
		"quick":              {pipePath{delay: 1 * ms, rate: 200e6}, 27 * ms, minEntries},
		"limited bandwidth":  {pipePath{delay: 5 * ms, rate: 20e6}, 270 * ms, minEntries},
		"slow fsync":         {pipePath{delay: 60 * ms, rate: 300e6}, 220 * ms, 66},
		"long link":          {pipePath{delay: 120 * ms, rate: 200e6}, 290 * ms, 56},
		"long, narrow link":  {pipePath{delay: 120 * ms, rate: 30e6}, 320 * ms, 9},
		"very long link":     {pipePath{delay: 500 * ms, rate: 100e6}, 700 * ms, 66},
		"gigabytes a second": {pipePath{delay: 5 * ms, rate: 3e9}, 22 * ms, 62},
	} {
		memory := &windowMemory{limit: 1 << 30}
		share, longest, most := c.path.saturate(newWindow(&c.path, memory), 20*time.Second)
		if share < 0.95 || longest > c.longest || most > c.most || memory.used.Load() != 0 {
			t.Errorf("%s: %.2f of the rate, commits of %v, %d entries, %d bytes still borrowed", name, share, longest, most, memory.used.Load())
		}
	}
}

func TestWindowClosesWhenThePathNarrows(t *testing.T) {
	p := &pipePath{delay: 120 * time.Millisecond, rate: 400e6}
	w := newWindow(p, &windowMemory{limit: 1 << 30})
	_, _, wide := p.saturate(w, 5*time.Second)
	p.rate = 20e6
	_, _, narrow := p.saturate(w, 20*time.Second)
	expect.That(wide > 50, narrow).Is(t, true, minEntries)
}

func TestWindowLimits(t *testing.T) {
	for name, c := range map[string]struct {
		path   pipePath
		memory int64
		want   int
	}{
		"entries":       {pipePath{}, 1 << 30, MaxWindowEntries},
		"memory":        {pipePath{}, 8 << 20, 8},
		"no memory":     {pipePath{}, 0, minEntries},
		"slow follower": {pipePath{backlog: unsent{all: maxUnsent}}, 1 << 30, minEntries},
	} {
		c.path.delay, c.path.rate = 200*time.Millisecond, 5e9
		if _, _, most := c.path.saturate(newWindow(&c.path, &windowMemory{limit: c.memory}), 10*time.Second); most != c.want {
			t.Errorf("%s: %d entries were in flight, want %d", name, most, c.want)
		}
	}
}

func TestSmallestWindow(t *testing.T) {
	for bytes, want := range map[int]int{100: 5, largeEntry - 1: 5, 256 << 10: 20, 529_000: 10, 10 << 20: 5} {
		memory := &windowMemory{}
		w := newWindow(&pipePath{}, memory)
		for open := true; open; open, _ = w.open() {
			w.Enter(bytes)
		}
		expect.That(bytes, w.entries, memory.used.Load()).Is(t, bytes, want, 0)
	}
}

// A window that opened under light load would let the first burst queue without a limit.
func TestUnusedWindowDoesNotGrow(t *testing.T) {
	p := &pipePath{delay: 120 * time.Millisecond, rate: 100e6}
	w := newWindow(p, &windowMemory{limit: 1 << 30})
	p.saturate(w, 5*time.Second)
	before := w.limit
	for range 1000 {
		w.Leave(w.Enter(windowEntry), p.delay)
	}
	expect.That(w.limit).Is(t, before)
}

func TestWindowWakesItsProposer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := make(chan struct{})
		p := &pipePath{backlog: unsent{majority: maxUnsent, all: maxUnsent, changed: sent}}
		w := newWindow(p, &windowMemory{limit: 1 << 30})
		var last Ticket
		for range minEntries {
			last = w.Enter(largeEntry)
		}
		ctx, cancel := context.WithCancel(t.Context())
		wokenBy := func(event func()) error {
			ended := make(chan error, 1)
			go func() { ended <- w.Await(ctx) }()
			synctest.Wait()
			expect.That(len(ended)).Is(t, 0)
			event()
			return <-ended
		}
		expect.NoError(t, wokenBy(func() { w.Leave(last, 0) }))
		w.Enter(largeEntry)
		expect.NoError(t, wokenBy(func() { p.backlog.majority = 0; close(sent) }))
		w.Enter(minBytes)
		expect.That(wokenBy(cancel)).Is(t, context.Canceled)
	})
}

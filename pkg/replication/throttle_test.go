package replication

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// TestKeepUp: a staging that its share of the rate would never end is given
// twice what is written.
func TestKeepUp(t *testing.T) {
	h := &Host{throttle: pace.NewLimiter(100 << 20), places: stagePlaces{max: 2}}
	s := &stageSender{g: &Group{host: h}, throttle: h.throttle}
	if err := h.places.take(t.Context(), stagePlace{1, 1}); err != nil {
		t.Fatal(err)
	}
	s.keepUp(40<<20, time.Second)
	if s.throttle != h.throttle {
		t.Errorf("a slow writer's staging is sent at %d bytes per second", pace.Rate(s.throttle))
	}
	if err := h.places.take(t.Context(), stagePlace{2, 1}); err != nil {
		t.Fatal(err)
	}
	s.keepUp(40<<20, time.Second) // the share is half now
	if pace.Rate(s.throttle) != 80<<20 {
		t.Errorf("with 40 MiB/s written it is sent at %d bytes per second", pace.Rate(s.throttle))
	}
	s.keepUp(1<<20, time.Second)
	if s.throttle != h.throttle {
		t.Errorf("a writer that has slowed down is still sent at %d bytes per second", pace.Rate(s.throttle))
	}
}

// TestEase: producers are slowed down for a follower that gets no more than they write,
// until it has arrived, and only if that is soon.
func TestEase(t *testing.T) {
	const mib = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		for name, round := range map[string]struct {
			sent    int64
			took    time.Duration
			written float64
			pace    int64 // of producers, in MiB per second; 0: as they like
		}{
			"gets ahead":                     {1000 * mib, 10 * time.Second, 50 * mib, 0},
			"does not get ahead":             {1000 * mib, 10 * time.Second, 150 * mib, 50},
			"is nearly there":                {100 * mib, time.Second, 150 * mib, 0},
			"is sent no more by the setting": {2000 * mib, 10 * time.Second, 300 * mib, 0},
			"gets much less":                 {100 * mib, 10 * time.Second, 50 * mib, 0},
			"would take long":                {1000 * mib, 100 * time.Second, 35 * mib, 0},
		} {
			g := &Group{log: slog.New(slog.DiscardHandler), host: &Host{throttle: pace.NewLimiter(200 * mib)}}
			s := &stageSender{g: g, throttle: g.host.throttle}
			s.ease(round.sent, round.took, round.written)
			want := time.Duration(0)
			if round.pace > 0 {
				want = 100 * time.Second / time.Duration(round.pace)
			}
			if got := g.Pace(100 * mib).Round(time.Millisecond); got != want {
				t.Errorf("a follower that %s: after 100 MiB producers wait for %s, want %s", name, got, want)
			}
			s.ease(1000, 10*time.Millisecond, 150*mib) // a round that says nothing of the rate
			if got := g.Pace(100 * mib).Round(time.Millisecond); got != 2*want {
				t.Errorf("a follower that %s: after 200 MiB producers wait for %s, want %s", name, got, 2*want)
			}
			if s.ease(20*mib, 10*time.Second, 150*mib); round.pace > 0 && g.Pace(100*mib).Round(time.Millisecond) != 2*want {
				t.Errorf("a follower that %s: one slow round stops the producers", name)
			}
			if s.uneased(); g.Pace(1000*mib) > stageLinger {
				t.Errorf("a follower that %s: producers wait for long after its arrival", name)
			}
			time.Sleep(stageLinger + 1)
			if got := g.Pace(100 * mib); got > 0 {
				t.Errorf("a follower that %s: producers still wait for %s after its arrival", name, got)
			}
		}
	})
}

func TestStagePlaces(t *testing.T) {
	p := stagePlaces{max: 2}
	a, b, c := stagePlace{1, 2}, stagePlace{1, 3}, stagePlace{2, 3}
	now := time.Now()
	take := func(place stagePlace, at time.Time) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		_, ok := p.tryLocked(place, at)
		return ok
	}
	if !take(a, now) || !take(b, now) || take(c, now) || take(a, now) {
		t.Fatal("want two places, and one for each staging")
	}
	p.leave(a, time.Minute) // raft comes back for it
	if take(c, time.Now()) {
		t.Fatal("a place that is kept was given away")
	}
	if !take(a, time.Now()) {
		t.Fatal("a place that was kept is not there")
	}
	p.leave(a, time.Minute)
	if !take(c, time.Now().Add(2*time.Minute)) {
		t.Fatal("a place was kept for ever")
	}
	p.leave(b, 0)
	if !take(a, time.Now()) {
		t.Fatal("a place that was left is not free")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.take(ctx, b); err == nil {
		t.Fatal("a third place was found")
	}
}

func TestWaitForAStagePlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := stagePlaces{max: 1}
		must(t, p.take(t.Context(), stagePlace{}))
		for i, linger := range []time.Duration{0, stageLinger} {
			began := time.Now()
			time.AfterFunc(time.Second, func() { p.leave(stagePlace{peer: uint64(i)}, linger) })
			must(t, p.take(t.Context(), stagePlace{peer: uint64(i + 1)}))
			equal(t, time.Since(began), time.Second+linger)
		}
	})
}

func TestThrottlingOfProducersIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Group{log: testLogger(), host: &Host{throttle: pace.NewLimiter(-1)}}
		s := &stageSender{g: g, throttle: g.host.throttle}
		for range easeRounds + 1 {
			equal(t, g.Pace(500), "0s")
			s.ease(2000, easeFrom, 1000)
		}
		equal(t, g.Pace(500), "1s")
		g.pursuits.suspend(1, s.pursuit)
		pass(pursuitGap)
		equal(t, g.pursuits.resume(1).eased, s.eased)
		pass(easeMost - pursuitGap - time.Second)
		equal(t, g.pursuits.resume(1), pursuit{})
		s.ease(2000, easeFrom, 1000)
		(&stageSender{g: g}).uneased()
		equal(t, g.Pace(1<<20), "1s")
		pass(time.Second)
		s.uneased()
		equal(t, g.Pace(1<<20), "0s")
		s.keepUp(1, time.Second)
		equal(t, pace.Rate(s.throttle), -1)
	})
}

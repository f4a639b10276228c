package iosched

import (
	"testing"
	"time"
)

const testFloor, diskRate = 50, 1000

// governed is a simulated node whose transfers use all that they are allowed, up to demand.
type governed struct {
	governor
	t               *testing.T
	now             time.Time
	allowed, demand int64
}

func newGoverned(t *testing.T) *governed {
	return &governed{governor: governor{Floor: testFloor, Latencies: []*Latency{{}, {}}}, t: t, now: time.Unix(1e9, 0), allowed: unlimited, demand: diskRate}
}

// run calls foreground in each interval, and checks the mean rate of the transfers.
func (g *governed) run(d time.Duration, foreground func(used int64), least, most int64) {
	g.t.Helper()
	var sum int64
	for range d / adjustInterval {
		used := g.demand
		if g.allowed != unlimited {
			used = min(used, g.allowed)
		}
		foreground(used)
		g.now, sum = g.now.Add(adjustInterval), sum+used
		if g.allowed = g.Adjust(g.now, used); g.allowed != unlimited && g.allowed < testFloor {
			g.t.Fatalf("the rate fell to %d", g.allowed)
		}
	}
	if mean := sum / int64(d/adjustInterval); mean < least || mean > most {
		g.t.Errorf("the mean rate is %d, want %d to %d", mean, least, most)
	}
}

func (g *governed) steady(took time.Duration) func(int64) {
	return func(int64) { g.Latencies[0].Observe(took) }
}

func TestGovernorSpeedsUpWhileLatencyHolds(t *testing.T) {
	g := newGoverned(t)
	g.run(time.Second, func(int64) {}, diskRate, diskRate) // no ramp on an idle node
	g.run(15*time.Second, g.steady(time.Millisecond), testFloor, diskRate*2/3)
	g.run(time.Hour, g.steady(time.Millisecond), diskRate, diskRate)

	// A slower workload causes a back-off, and then becomes the baseline.
	g.run(2*time.Second, g.steady(time.Second), testFloor, diskRate/3)
	g.run(15*time.Second, g.steady(time.Second), testFloor, diskRate)
	g.run(time.Minute, g.steady(time.Second), diskRate, diskRate)

	// After a pause, transfers start at the floor again.
	g.demand = 0
	g.run(time.Minute, g.steady(time.Second), 0, 0)
	g.demand = diskRate
	g.run(adjustInterval, g.steady(time.Second), testFloor, testFloor)

	g.run(idleAfter, func(int64) {}, testFloor, 2*testFloor)
	g.run(time.Second, func(int64) {}, diskRate, diskRate)
}

func TestGovernorBacksOffWhenOneOperationInAHundredStalls(t *testing.T) {
	for stalling := range 2 {
		g := newGoverned(t)
		g.run(time.Hour, func(used int64) {
			for i := range 200 {
				g.Latencies[i%2].Observe(time.Millisecond)
			}
			if used > 400 {
				g.Latencies[stalling].Observe(30 * time.Millisecond)
			}
		}, 200, 400)
	}
}

func TestGovernorDoesNotGetUsedToItsOwnHarm(t *testing.T) {
	g := newGoverned(t)
	g.run(time.Hour, func(used int64) { g.Latencies[0].Observe(time.Duration(200+used) * time.Millisecond) }, 75, 200)
}

func TestGovernorProtectsOccasionalOperations(t *testing.T) {
	g := newGoverned(t)
	g.run(time.Hour, func(used int64) {
		if g.now.UnixMilli()%5000 == 0 {
			g.Latencies[0].Observe(time.Duration(used) * time.Millisecond)
		}
	}, testFloor, 200)
}

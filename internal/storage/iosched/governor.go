package iosched

import (
	"sync"
	"time"
)

// unlimited is the rate at which nothing waits.
const unlimited = -1

// adjustInterval is how often governor.Adjust is to be called.
const adjustInterval = 250 * time.Millisecond

const (
	// Latency has risen if it exceeds its baseline by half, plus latencySlack.
	latencySlack = time.Millisecond
	// baselineIntervals is roughly how many intervals a baseline averages.
	baselineIntervals = 8
	// backoffHold is how long the rate does not grow after latency has risen.
	backoffHold = time.Second
	// The foreground is idle after idleAfter without an operation, but not within disturbedFor of a
	// back-off. Otherwise occasional operations would always meet the full rate.
	idleAfter, disturbedFor = 2 * time.Second, 30 * time.Second
)

// A Latency collects the durations of one kind of foreground operation for a governor.
type Latency struct {
	mu           sync.Mutex
	sum, squares float64

	baseline time.Duration // belongs to the governor; 0: not known yet
}

// Observe records one operation. It is safe for concurrent use.
func (l *Latency) Observe(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sum += float64(took)
	l.squares += float64(took) * float64(took)
}

// take returns the mean since the last call, or 0 without operations. Each operation is weighted by its
// duration, so that many fast ones do not hide a stall.
func (l *Latency) take() (mean time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sum > 0 {
		mean = time.Duration(l.squares / l.sum)
	}
	l.sum, l.squares = 0, 0
	return mean
}

// judge reports whether an interval's mean has risen. The baseline can go up only at the floor rate, so
// it follows a change of workload, but not the harm that a higher rate does.
func (l *Latency) judge(mean time.Duration, atFloor bool) (risen bool) {
	if l.baseline == 0 {
		if atFloor {
			l.baseline = mean
		}
		return true
	}
	risen = mean > l.baseline+l.baseline/2+latencySlack
	if atFloor || mean < l.baseline {
		l.baseline += (mean - l.baseline) / baselineIntervals
	}
	return risen
}

// A governor finds the highest rate of background transfers at which foreground latency stays near what it
// is at the Floor. It reads no clock, and has one caller at a time.
type governor struct {
	Floor     int64 // bytes per second
	Latencies []*Latency

	rate                 int64 // 0 while the foreground is idle
	busyUntil, holdUntil time.Time
}

// Adjust takes the bytes per second that were transferred since the last call, and returns the next rate:
// at least Floor, or unlimited while the foreground is idle.
func (g *governor) Adjust(now time.Time, used int64) int64 {
	observed, risen := false, false
	for _, l := range g.Latencies {
		if mean := l.take(); mean > 0 {
			observed, risen = true, l.judge(mean, g.rate == g.Floor) || risen
			g.extendBusy(now.Add(idleAfter))
		}
	}
	if !now.Before(g.busyUntil) {
		g.rate = 0
		return unlimited
	}
	if g.rate == 0 {
		g.rate = used
	}
	switch {
	case risen:
		g.rate, g.holdUntil = min(g.rate, used)/2, now.Add(backoffHold)
		if used > g.Floor {
			g.extendBusy(now.Add(disturbedFor))
		}
	case used < g.rate/2: // a rate that is not used has not been shown to be harmless
		g.rate -= g.rate / 10
	case observed && !now.Before(g.holdUntil):
		g.rate += g.rate / 10
	}
	g.rate = max(g.rate, g.Floor)
	return g.rate
}

func (g *governor) extendBusy(until time.Time) {
	if until.After(g.busyUntil) {
		g.busyUntil = until
	}
}

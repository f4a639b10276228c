package pace

import (
	"context"
	"math"
	"time"

	"golang.org/x/time/rate"
)

// burstTime is how much idle time a limiter saves up. It is short, because a burst delays clients' writes.
const burstTime = 10 * time.Millisecond

// minBurst bounds the steps in which Reserve counts a large amount at a low rate.
const minBurst = 1 << 10

// NewLimiter returns a limiter of bytes per second. A rate of 0 is unset, and a negative one is lifted: neither limits.
func NewLimiter(bytesPerSecond int64) *rate.Limiter {
	l := new(rate.Limiter)
	SetRate(l, bytesPerSecond)
	return l
}

// SetRate changes the rate. Later reservations wait for the earlier ones at the new rate.
func SetRate(l *rate.Limiter, bytesPerSecond int64) {
	limit := rate.Limit(bytesPerSecond)
	if limit < 0 {
		limit = rate.Inf
	}
	l.SetBurst(int(max(bytesPerSecond/int64(time.Second/burstTime), minBurst)))
	l.SetLimit(limit)
}

// Rate returns a limiter's bytes per second: 0 if it is unset or nil, and -1 if it is lifted.
func Rate(l *rate.Limiter) int64 {
	if l == nil {
		return 0
	}
	if limit := l.Limit(); limit < math.MaxInt64 {
		return int64(math.Ceil(float64(limit)))
	}
	return -1
}

// Reserve counts n bytes, which may exceed the burst, and returns how long they have to wait.
func Reserve(l *rate.Limiter, n int64) (wait time.Duration) {
	now := time.Now()
	for n > 0 && Rate(l) > 0 {
		step := min(n, int64(l.Burst()))
		delay := l.ReserveN(now, int(step)).DelayFrom(now)
		if delay == rate.InfDuration { // SetRate came between, or the wait exceeds a Duration
			break
		}
		wait = delay
		n -= step
	}
	return wait
}

// Wait returns when n bytes may pass, or ctx has ended.
func Wait(ctx context.Context, l *rate.Limiter, n int64) error {
	if wait := Reserve(l, n); wait > 0 {
		return Sleep(ctx, wait)
	}
	return context.Cause(ctx)
}

// Sleep returns after a time, or when ctx has ended.
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return context.Cause(ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

package pace

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Limiter lets no more than Rate bytes pass in a second, over all its callers together, in the
// order in which they come. Time in which nothing passes is not saved up for a burst.
type Limiter struct {
	Rate  int64 // bytes per second; 0 or less is no limit
	Clock Clock // nil is real time

	override, adapted atomic.Int64
	passed            atomic.Int64

	mu   sync.Mutex
	free time.Time // when the bytes reserved so far have passed
}

// Clock replaces real time in tests that cannot use testing/synctest.
type Clock interface {
	Now() time.Time
	Sleep(ctx context.Context, d time.Duration) error
}

// Override replaces Rate for the bytes that are reserved from now on. 0 returns to Rate.
func (l *Limiter) Override(rate int64) { l.override.Store(rate) }

// Adapt sets the rate that applies while there is neither a Rate nor an Override.
func (l *Limiter) Adapt(rate int64) { l.adapted.Store(rate) }

// Limit returns the rate that applies now; 0 is no limit.
func (l *Limiter) Limit() int64 { return max(cmp.Or(l.override.Load(), l.Rate, l.adapted.Load()), 0) }

// TakePassed returns how many bytes have finished their Wait since the last call.
func (l *Limiter) TakePassed() int64 { return l.passed.Swap(0) }

// Reserve counts n bytes against the rate, and returns how long they have to wait.
func (l *Limiter) Reserve(n int64) time.Duration {
	rate := l.Limit()
	if rate <= 0 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.Clock != nil {
		now = l.Clock.Now()
	}
	if l.free.Before(now) {
		l.free = now
	}
	l.free = l.free.Add(time.Duration(float64(n) / float64(rate) * float64(time.Second)))
	return l.free.Sub(now)
}

// Wait returns when n bytes may pass, or ctx has ended.
func (l *Limiter) Wait(ctx context.Context, n int64) error {
	defer l.passed.Add(n)
	switch {
	case l.Limit() <= 0:
		return context.Cause(ctx)
	case l.Clock != nil:
		return l.Clock.Sleep(ctx, l.Reserve(n))
	}
	return Sleep(ctx, l.Reserve(n))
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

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

	override atomic.Int64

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

// IsSet reports whether there is a Rate or an Override, even a negative one.
func (l *Limiter) IsSet() bool { return l.Rate != 0 || l.override.Load() != 0 }

// Limit returns the rate that applies now; 0 is no limit.
func (l *Limiter) Limit() int64 { return max(cmp.Or(l.override.Load(), l.Rate), 0) }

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

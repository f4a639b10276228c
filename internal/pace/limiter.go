package pace

import (
	"context"
	"sync"
	"time"
)

// Limiter spaces out bytes so that no more than rate of them pass in a second.
type Limiter struct {
	Rate int64 // bytes per second; 0 or less is no limit

	mu   sync.Mutex
	free time.Time // when all that was let pass is paid for
}

// Wait returns when n bytes may pass, or ctx has ended. What was not used in
// the past is not saved up.
func (p *Limiter) Wait(ctx context.Context, n int64) error {
	if p.Rate <= 0 {
		return context.Cause(ctx)
	}
	p.mu.Lock()
	now := time.Now()
	if p.free.Before(now) {
		p.free = now
	}
	p.free = p.free.Add(time.Duration(float64(n) / float64(p.Rate) * float64(time.Second)))
	delay := p.free.Sub(now)
	p.mu.Unlock()
	return Sleep(ctx, delay)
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

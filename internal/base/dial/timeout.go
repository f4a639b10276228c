package dial

import (
	"context"
	"sync"
	"time"
)

const (
	// maxExtension allows for a few names that are looked up one after the other.
	maxExtension = 3 * LookupAllowance
	minRecheck   = 10 * time.Millisecond
	// silenceSteps is how many timers in a row make up the time of WithSilenceLimit.
	silenceSteps = 8
)

// WithTimeout is context.WithTimeout for work that may have to connect first. Its clock stops while the
// process waits for a name that it has no recent result for. Any name counts, because gRPC and franz-go
// connect in the background. The context does not report the timeout as its Deadline.
//
// A timeout that detects a failure, and whose caller tries again, should use WithSilenceLimit.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	began, before := time.Now(), names.blocked.total()
	return withRenewals(parent, timeout, func() (time.Duration, bool) {
		extension := min(names.blocked.total()-before, maxExtension)
		left := timeout + extension - time.Since(began)
		return max(left, minRecheck), left > 0
	})
}

// WithSilenceLimit is context.WithTimeout for a probe whose expiry means that a peer is down. A pause or an
// overload of this process counts for little, because the response may be waiting in the socket. The context
// does not report the limit as its Deadline.
func WithSilenceLimit(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	step := limit / silenceSteps
	steps := 0
	return withRenewals(parent, step, func() (time.Duration, bool) {
		steps++
		return step, steps < silenceSteps
	})
}

// withRenewals returns a context that expires after the first period, unless renew then grants another.
func withRenewals(parent context.Context, first time.Duration, renew func() (period time.Duration, granted bool)) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	var (
		mu    sync.Mutex
		timer *time.Timer
	)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(first, func() {
		mu.Lock()
		defer mu.Unlock()
		period, granted := renew()
		if granted && ctx.Err() == nil {
			timer.Reset(period)
		} else {
			cancel(context.DeadlineExceeded)
		}
	})
	return &timeoutContext{ctx, parent}, func() {
		cancel(nil)
		timer.Stop()
	}
}

// timeoutContext reports an expiry as context.DeadlineExceeded.
type timeoutContext struct {
	context.Context
	parent context.Context
}

func (c *timeoutContext) Err() error {
	err := c.Context.Err()
	if err != nil && context.Cause(c.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// Value hides the embedded context, from which derived contexts would inherit context.Canceled.
func (c *timeoutContext) Value(key any) any { return c.parent.Value(key) }

// stopwatch adds up the time during which at least one user has run it.
type stopwatch struct {
	mu      sync.Mutex
	users   int
	read    time.Time
	elapsed time.Duration
}

// run runs the stopwatch until stop is called, or for limit.
func (s *stopwatch) run(limit time.Duration) (stop func()) {
	s.advance(1)
	timer := time.AfterFunc(limit, func() { s.advance(-1) })
	return func() {
		if timer.Stop() {
			s.advance(-1)
		}
	}
}

func (s *stopwatch) total() time.Duration { return s.advance(0) }

func (s *stopwatch) advance(users int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.users > 0 {
		s.elapsed += now.Sub(s.read)
	}
	s.read, s.users = now, s.users+users
	return s.elapsed
}

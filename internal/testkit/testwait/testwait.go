// Package testwait is how tests wait for a condition.
package testwait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

const minPause, maxPause, maxCostlyPause = time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond

// Wait polls a condition. The pause grows with the wait, which leaves the CPU to whatever is awaited.
type Wait struct {
	Limit time.Duration
	// Costly also makes the pause grow with the time that the condition takes. It is for those that start a process.
	Costly bool
}

// Within returns a Wait with a limit.
func Within(limit time.Duration) Wait { return Wait{Limit: limit} }

// Poll calls cond until it returns nil. It gives up when ctx ends, or when a call that began after the limit fails,
// and returns what cond last saw.
func (w Wait) Poll(ctx context.Context, cond func() error) error {
	var last error
	for began := time.Now(); ; {
		waited := time.Since(began)
		err := cond()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil { // an interrupted call has seen nothing
			last = err
		}
		if waited > w.Limit || ctx.Err() != nil {
			return fmt.Errorf("after %v: %w", waited.Round(time.Millisecond), errors.Join(last, context.Cause(ctx)))
		}
		pause := min(minPause+waited/20, maxPause)
		if w.Costly {
			pause = min(pause+4*(time.Since(began)-waited), maxCostlyPause)
		}
		time.Sleep(pause)
	}
}

// For is Poll that fails the test. It also works in a cleanup, when the test's context has ended.
func (w Wait) For(t testing.TB, what string, cond func() error) {
	t.Helper()
	if err := w.Poll(context.Background(), cond); err != nil {
		t.Fatalf("gave up waiting for %s %v", what, err)
	}
}

// True is For with a condition that has nothing to report.
func (w Wait) True(t testing.TB, what string, cond func() bool) {
	t.Helper()
	w.For(t, what, asError(cond))
}

// Holds reports whether cond becomes true.
func (w Wait) Holds(cond func() bool) bool { return w.Poll(context.Background(), asError(cond)) == nil }

// For is Wait.For with a limit of a minute.
func For(t testing.TB, what string, cond func() error) {
	t.Helper()
	Within(time.Minute).For(t, what, cond)
}

// True is Wait.True with a limit of a minute.
func True(t testing.TB, what string, cond func() bool) {
	t.Helper()
	Within(time.Minute).True(t, what, cond)
}

var errFalse = errors.New("the condition is false")

func asError(cond func() bool) func() error {
	return func() error {
		if !cond() {
			return errFalse
		}
		return nil
	}
}

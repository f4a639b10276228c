package testetcd

import (
	"errors"
	"testing"
	"time"
)

const (
	awaitLimit         = time.Minute
	minPause, maxPause = 5 * time.Millisecond, 100 * time.Millisecond
)

// Await polls cond until it returns nil. After a minute it fails the test with the last error.
// The pause grows with the wait, which leaves the CPU to whatever is awaited.
func Await(t testing.TB, what string, cond func() error) {
	t.Helper()
	for began := time.Now(); ; {
		waited := time.Since(began)
		err := cond()
		if err == nil {
			return
		}
		if waited > awaitLimit || t.Context().Err() != nil {
			t.Fatalf("waited %v for %s: %v", waited.Round(time.Second), what, err)
		}
		<-time.After(min(minPause+waited/20, maxPause))
	}
}

var errFalse = errors.New("the condition is false")

// Eventually is Await for a condition that has nothing to report.
func Eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	Await(t, what, func() error {
		if !cond() {
			return errFalse
		}
		return nil
	})
}

package testwait

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimit(t *testing.T) {
	for due, want := range map[time.Duration]bool{0: true, time.Minute: true, time.Minute + time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			if got := Within(time.Minute).Holds(func() bool { return time.Since(began) >= due }); got != want {
				t.Errorf("a condition that holds after %v: got %t", due, got)
			}
		})
	}
}

func TestReportsWhatItLastSaw(t *testing.T) {
	first, second, cause := errors.New("first"), errors.New("second"), errors.New("cause")
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	seen := []error{first, second, context.Canceled}
	err := Within(time.Hour).Poll(ctx, func() (err error) {
		if err, seen = seen[0], seen[1:]; len(seen) == 0 {
			cancel(cause)
		}
		return err
	})
	if errors.Is(err, first) || !errors.Is(err, second) || !errors.Is(err, cause) {
		t.Errorf("got %v", err)
	}
}

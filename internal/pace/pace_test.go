package pace

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{Min: 2, Max: 7}
	got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next()}
	b.Reset()
	if got = append(got, b.Next()); !slices.Equal(got, []time.Duration{2, 4, 7, 7, 2}) {
		t.Error(got)
	}
}

func TestLimiterSavesNothingUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Limiter{Rate: 100}
		for range 2 {
			time.Sleep(time.Hour) // fake time
			began := time.Now()
			if err := errors.Join(l.Wait(t.Context(), 1), l.Wait(t.Context(), 249), l.Wait(t.Context(), 50)); err != nil || time.Since(began) != 3*time.Second {
				t.Errorf("waited %s, %v", time.Since(began), err)
			}
		}
	})
}

func TestLimiterIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Limiter{Rate: 100}
		if a, b := l.Reserve(100), l.Reserve(50); a != time.Second || b != 1500*time.Millisecond {
			t.Errorf("two callers at once wait %v and %v", a, b)
		}
	})
}

func TestLimiterWaitEnds(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("cause")
	cancel(cause)
	if err := (&Limiter{Rate: 1}).Wait(ctx, 1<<20); !errors.Is(err, cause) {
		t.Errorf("with an ended context: %v", err)
	}
	if err := (&Limiter{Rate: -1}).Wait(t.Context(), 1<<40); err != nil {
		t.Errorf("without a limit: %v", err)
	}
}

func TestOverrideReplacesTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(l *Limiter, override int64, want time.Duration) {
			t.Helper()
			l.Override(override)
			began := time.Now()
			if err := l.Wait(t.Context(), 100); err != nil || time.Since(began) != want {
				t.Errorf("waited %s, want %s: %v", time.Since(began), want, err)
			}
		}
		limited, unlimited := &Limiter{Rate: 50}, &Limiter{Rate: -1}
		check(limited, 100, time.Second)
		check(limited, 0, 2*time.Second)
		check(unlimited, 10, 10*time.Second)
		check(unlimited, 0, 0)
	})
}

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

func TestIdleTimeIsHardlySavedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimiter(1_000_000)
		for range 2 {
			time.Sleep(time.Hour) // fake time
			began := time.Now()
			err := errors.Join(Wait(t.Context(), l, 10_000), Wait(t.Context(), l, 2_490_000), Wait(t.Context(), l, 500_000))
			if took := time.Since(began).Round(time.Millisecond); err != nil || took != 2990*time.Millisecond {
				t.Errorf("waited %s, %v", took, err)
			}
		}
	})
}

func TestCallersQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimiter(1000)
		first := Reserve(l, 1000)
		if second := Reserve(l, 500); (second - first).Round(time.Millisecond) != time.Second/2 {
			t.Errorf("two callers at once wait %v and %v", first, second)
		}
	})
}

func TestWaitEnds(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("cause")
	cancel(cause)
	if err := Wait(ctx, NewLimiter(1), 1000); !errors.Is(err, cause) {
		t.Errorf("with an ended context: %v", err)
	}
}

func TestSetRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimiter(0)
		check := func(rate int64, want time.Duration) {
			t.Helper()
			SetRate(l, rate)
			began := time.Now()
			err := Wait(t.Context(), l, 10_000)
			if took := time.Since(began).Round(time.Second / 10); err != nil || took != want || Rate(l) != rate {
				t.Errorf("at rate %d: waited %s, want %s: %v", Rate(l), took, want, err)
			}
		}
		check(0, 0)
		check(10_000, time.Second)
		check(5000, 2*time.Second)
		check(-1, 0)
		check(1000, 10*time.Second)
		check(0, 0)
	})
}

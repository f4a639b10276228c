package pace

import (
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
			if err := l.Wait(t.Context(), 300); err != nil || time.Since(began) != 3*time.Second {
				t.Errorf("waited %s, %v", time.Since(began), err)
			}
		}
	})
}

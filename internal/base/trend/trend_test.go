package trend

import (
	"math"
	"testing"
	"time"
)

func TestAnHourInBoundedMemory(t *testing.T) {
	for _, limit := range []int{Limit(1), Limit(1_000_000)} {
		var busy, idle Series
		for second := 0; second <= 3*3600; second += 5 {
			busy.Add(time.Unix(int64(second), 0), Values{float64(10 * second), float64(second * second)}, limit)
			idle.Add(time.Unix(int64(second), 0), Values{7}, limit)
		}
		h := busy.History()
		if len(h) > limit || cap(h) > 2*limit+2 || len(idle.History()) != 2 {
			t.Errorf("limit %d: %d of %d samples, and %d of a constant", limit, len(h), cap(h), len(idle.History()))
		}
		newest := Span
		for age, step := range Points {
			newest = age
			if _, known := h.At(age + step); !known || math.Abs(h.Rate(age, step)[0]-10) > 1e-6 {
				t.Fatalf("limit %d: the rate %v ago is %v, known: %t", limit, age, h.Rate(age, step), known)
			}
		}
		if got, want := h.Rate(0, 5*time.Second)[1], float64(2*3*3600-5); got != want || newest != 0 {
			t.Errorf("limit %d: the latest rate is %v, want %v; the last point is %v old", limit, got, want, newest)
		}
	}
}

func TestNothingIsKnownBeforeTheFirstSample(t *testing.T) {
	h := History{{10 * time.Second, Values{100}}, {0, Values{200}}}
	if v, known := h.At(4 * time.Second); !known || v[0] != 160 {
		t.Errorf("between samples: %v, %t", v, known)
	}
	if _, known := h.At(11 * time.Second); known || h.Rate(10*time.Second, time.Minute) != (Values{}) {
		t.Error("a value or a rate before the first sample")
	}
}

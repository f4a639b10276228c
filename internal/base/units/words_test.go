package units

import (
	"math"
	"testing"
	"time"
)

func TestSpan(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second: "0s", 1400 * time.Millisecond: "1s", 89 * time.Second: "89s", 4 * time.Minute: "4m", 3 * time.Hour: "3h",
		200 * time.Minute: "3h20m", 610 * time.Minute: "10h10m", 30 * time.Hour: "1d6h", 48 * time.Hour: "2d", 53*time.Hour + time.Minute: "2d5h",
	} {
		if got := Span(d); got != want {
			t.Errorf("%v: got %s, want %s", d, got, want)
		}
	}
	if got := SpanSeconds(math.Inf(1)); got != "36500d" {
		t.Errorf("forever is %s", got)
	}
}

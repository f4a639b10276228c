package servecmd

import (
	"testing"
	"time"
)

func TestWorthRelaxing(t *testing.T) {
	f := func(slack time.Duration, cores, processors int, want bool) {
		t.Helper()
		if got := worthRelaxing(slack, cores, processors); got != want {
			t.Errorf("got %t", got)
		}
	}
	f(kernelTimerSlack, 2, 2, true)
	f(40*time.Microsecond, 2, 2, false)
	f(kernelTimerSlack, 2, 1, false)
	f(kernelTimerSlack, 1, 2, false)
	f(kernelTimerSlack, 16, 2, false)
}

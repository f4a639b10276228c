package main

import "testing"

func TestRising(t *testing.T) {
	f := func(want bool, rates ...float64) {
		t.Helper()
		if got := rising(rates); got != want {
			t.Errorf("rising(%v) = %t", rates, got)
		}
	}
	f(true)
	f(true, 100, 100, 100)
	f(true, 100, 102, 104, 106)
	f(true, 50, 100, 90, 90)
	f(false, 50, 100, 90, 90, 102)
	f(false, 0, 0, 0, 0)
}

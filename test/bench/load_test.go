package main

import (
	"testing"
	"time"
)

// An acknowledgement that was on its way at the kill does not end the gap.
func TestOpenGapIsAwaited(t *testing.T) {
	killed := time.Now()
	end := killed.Add(5 * time.Second)
	l := &load{lanes: []*lane{
		{last: killed.Add(time.Millisecond), longest: 3 * time.Millisecond},
		{last: end.Add(time.Millisecond), longest: 40 * time.Millisecond},
	}}
	if longest, silent := l.gap(end); longest != 40*time.Millisecond || silent != 1 {
		t.Errorf("the longest gap is %v and %d are open, want 40ms and 1", longest, silent)
	}
}

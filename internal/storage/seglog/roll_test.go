package seglog

import "testing"

func TestTimesOfASegment(t *testing.T) {
	l := durableLog(t, smallSegments(t), 20, "a")
	second := l.State().Segments[1].Base
	for range 2 { // the second round finds cached timestamps
		for base, exists := range map[int64]bool{0: true, 1: false, second: true, 20: false} {
			ts, found := l.FirstTimestamp(base)
			if _, written := l.WrittenAt(base); found != exists || written != exists || exists && ts != 100+base {
				t.Errorf("segment %d: first timestamp %d, %t; written %t", base, ts, found, written)
			}
		}
	}
}

func TestRollSealsOnlyTheNamedSegment(t *testing.T) {
	l := durableLog(t, smallSegments(t), 20, "a")
	active, _ := l.Active()
	for _, base := range []int64{0, active + 1, active} {
		l.Roll(base)
		if _, open := l.Active(); open != (base != active) {
			t.Errorf("after rolling %d, segment %d is active: %t", base, active, open)
		}
	}
}

package clustertime

import (
	"math"
	"slices"
	"time"
)

// An offset is a clock's Unix time less this node's uptime, in milliseconds. It is constant while that
// clock runs normally.
type offset int64

func millis(d time.Duration) offset { return offset(d.Milliseconds()) }

func (o offset) within(d time.Duration) bool { return -millis(d) <= o && o <= millis(d) }

// A span is the range in which an offset lies.
type span struct{ low, high offset }

var unknown = span{0, math.MaxInt64 / 2}

func (s span) clamp(o offset) offset { return min(max(o, s.low), s.high) }

// distance is positive above the span, negative below it and 0 within it.
func (s span) distance(o offset) offset { return o - s.clamp(o) }

// confirms reports whether the whole span is close to an offset.
func (s span) confirms(o offset) bool {
	return (o - s.low).within(Tolerance) && (o - s.high).within(Tolerance)
}

// quorum returns how many clocks can move the bounds: a majority of the known ones or, if fewer are
// reachable, all of those. One is never enough.
func quorum(known, reachable int) int { return max(min(known/2+1, reachable), 2) }

// agree returns the span from the latest time that a quorum of the clocks has reached to the earliest that a
// quorum has not passed. apart is the part of its width that slow responses do not explain.
func agree(clocks []span, quorum int) (agreed span, apart offset) {
	var lows, highs []offset
	for _, c := range clocks {
		lows, highs = append(lows, c.low), append(highs, c.high)
	}
	slices.Sort(lows)
	slices.Sort(highs)
	first, last := len(clocks)-quorum, quorum-1
	return span{lows[first], highs[last]}, max(lows[last]-highs[first], 0)
}

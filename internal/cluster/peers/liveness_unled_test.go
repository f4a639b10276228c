package peers

import (
	"testing"
	"testing/synctest"
	"time"
)

// A new partition's first leader is waited for, but not for ever: a partition
// whose nodes are gone would slow every Metadata down.
func TestFirstLeaderIsExpectedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v Liveness
		a, b := PartitionID{"t", 0}, PartitionID{"t", 1}
		if !v.Expects(a) {
			t.Error("a new partition is given up at once")
		}
		time.Sleep(electionTimeout - time.Nanosecond)
		if !v.Expects(a) || !v.Expects(b) {
			t.Error("given up too soon")
		}
		time.Sleep(time.Nanosecond)
		if v.Expects(a) || !v.Expects(b) {
			t.Error("only the first one's time is over")
		}
		v.Forget(func(id PartitionID) bool { return id == b })
		if len(v.unled) != 1 || !v.Expects(a) {
			t.Errorf("what does not exist is kept: %v", v.unled)
		}
	})
}

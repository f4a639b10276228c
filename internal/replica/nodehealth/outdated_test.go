package nodehealth

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestOnlyOneChangeThatStaysMissingIsOverdue(t *testing.T) {
	var a awaited
	f := func(second, own, newest int64, want bool) {
		t.Helper()
		if got := a.overdue(cluster.Stamp{Revision: own}, cluster.Stamp{Revision: newest}, time.Unix(second, 0), 5*time.Second); got != want {
			t.Errorf("at second %d, with revision %d of %d: got %t", second, own, newest, got)
		}
	}
	f(0, 10, 10, false)
	f(4, 10, 11, false)
	f(8, 11, 12, false) // always one change behind
	f(12, 12, 13, false)
	f(16, 12, 14, false)
	f(17, 12, 14, true)
	f(18, 12, 0, false) // no peer serves any more
	f(19, 12, 14, false)
	f(24, 12, 14, true)
	f(25, 14, 14, false)
}

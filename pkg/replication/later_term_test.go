package replication

import (
	"testing"
	"time"
)

// After an accepted rollback, a follower can have a later term and no log, so it knows nobody to report to.
// Raft ignores the term in a heartbeat's response, and an idle leader sends nothing else for minutes.
func TestIdleLeaderLearnsOfALaterTerm(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		g := h.lead()
		tend := func() {
			for range 20 {
				g.host.tend(g, time.Now(), true)
				pass(time.Second)
			}
		}
		tend()
		equal(t, g.Status().Leading, true)
		must(t, h.group[2].abstain(TermGap))
		tend()
		equal(t, g.raft.CurrentTerm(), TermGap)
	})
}

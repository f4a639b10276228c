package replication

import (
	"testing"
	"time"
)

func TestStalledLeaderYieldsLongerToAMajority(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose(numbers(0, 3)...)
	leader := h.leader()
	g := h.group[leader]
	yieldsAfter := func(ago time.Duration) bool {
		g.stalls.Store(&stalls{1, time.Now().Add(-ago - 2*g.host.net.Slack())})
		return g.yields()
	}
	eventually(t, "it yields to the two others", func() bool { return yieldsAfter(2 * substitute) })
	eventually(t, "it does not yield for ever", func() bool { return !yieldsAfter(4 * substitute) })
	h.stop(leader%3 + 1)
	eventually(t, "it does not yield to a single one", func() bool { return !yieldsAfter(2 * substitute) })
}

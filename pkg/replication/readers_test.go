package replication

import (
	"testing"
	"time"
)

func TestFollowerWithReadersLearnsOfCommitsAtOnce(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		g, reader := h.lead(), h.group[2]
		told := func() {
			t.Helper()
			pass(5 * moment)
			equal(t, tuple(g.LastIndex()-reader.AppliedIndex(), g.mayRest()), "[0 false]")
		}
		g.host.handleReaders(2, replicaPair{leader: 11, follower: 20})
		g.host.handleReaders(3, replicaPair{leader: 10, follower: 20})
		equal(t, g.mayRest(), true) // both are ignored
		reader.FollowCommits()
		told()
		h.net.slow(1, 3, time.Millisecond)
		asked := reader.readers.asked.Load()
		reader.FollowCommits()
		g.FollowCommits()
		equal(t, reader.readers.asked.Load() == asked && g.readers.asked.Load() == nil, true)
		for _, delay := range []time.Duration{0, 5 * time.Millisecond, 0} {
			h.net.slow(1, 2, delay)
			h.propose("b")
			told()
		}
		equal(t, g.tellCommitToReaders(time.Now().Add(readersStay)), true)
		h.propose("c")
		pass(readersAsk)
		equal(t, g.mayRest(), true)
		reader.FollowCommits()
		told()
		h.stop(2)
		h.propose("d")
		pass(time.Second)
		equal(t, g.readers.armed, false)
	})
}

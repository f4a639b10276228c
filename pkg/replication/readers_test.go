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
		fails(t, errOf(g.host.handleReaders(2, nil)), errOf(g.host.handleReaders(2, message(11, 20))), errOf(g.host.handleReaders(3, message(10, 20))))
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

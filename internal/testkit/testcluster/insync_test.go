package testcluster

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestRestartedNodeIsInSyncOnceCaughtUp restarts the nodes in turn, and waits as Kafka's tools do.
func TestRestartedNodeIsInSyncOnceCaughtUp(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	c.spread(t, "numbers", 1)
	c.inSync(t, "numbers", 3)
	for id := int32(1); id <= 3; id++ {
		c.Stop(id)
		produceMore(t, c, "numbers", 0, 10)
		want := c.survivor(t, id%3+1, "numbers").LastIndex
		c.Restart(id)
		for _, m := range c.nodes {
			testwait.True(t, "the nodes to meet", func() bool { return m.Node.Reaches(3) })
		}
		c.inSync(t, "numbers", 3)
		if got := c.survivor(t, id, "numbers").LastIndex; got < want {
			t.Errorf("node %d is in sync with %d of %d entries", id, got, want)
		}
	}
}

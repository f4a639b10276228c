package testcluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// Stored state opens although it exceeds a lowered budget, and health reports it.
func TestShareStateAboveBudget(t *testing.T) {
	t.Parallel()
	size := int64(4 << 20)
	c := Start(t, 1, func(cfg *node.Config) { cfg.MaxShareMemory = size })
	_, err := kadm.NewClient(c.Client()).CreateTopic(t.Context(), 40, 1, nil, "t")
	mustSucceed(t, err)
	member := c.Client(kgo.ShareGroup(strings.Repeat("g", 16_000)), kgo.ConsumeTopics("t"))
	testwait.True(t, "the group's state", func() bool { return c.metric(t, 1, `raftsman_budget_used_bytes{budget="shares"}`) > 1_280_000 })
	member.Close()
	c.Stop(1)
	size = 1 << 20
	c.Restart(1)
	c.awaitFinding(t, 1, "share-state-full", "40 partitions")
}

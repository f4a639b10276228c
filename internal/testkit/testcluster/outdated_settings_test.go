package testcluster

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestRetentionRaisedBehindTheLeader raises a retention while only the leader has lost etcd.
func TestRetentionRaisedBehindTheLeader(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	toEtcd := newNetwork()
	c := Start(t, 3, func(cfg *node.Config) {
		cfg.DefaultReplicationFactor = 1 // otherwise another node would take over
		cfg.UpkeepInterval = 100 * time.Millisecond
		cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		cfg.Etcd.Dial = toEtcd.dialer(cfg.NodeID)
	})
	client := c.Client()
	adm := kadm.NewClient(client)
	start := func(topic string) int64 {
		starts, err := adm.ListStartOffsets(t.Context(), topic)
		expect.NoError(t, err, starts.Error())
		return starts[topic][0].Offset
	}
	retain := func(ms string) {
		testwait.For(t, "another retention", func() error { return set(t.Context(), adm, "t", "retention.ms", ms) })
	}
	fill(t, client, "t", 0, 1)
	leader, control := leaderOf(c, client, "t"), "t"
	for leaderOf(c, client, control) == leader {
		control += "x"
		fill(t, client, control, 0, 1)
	}
	toEtcd.Cut(leader, 0)
	retain("-1")
	c.awaitFinding(t, leader%3+1, "settings-outdated", "missed")

	for i := range 3 { // each takes a round of maintenance
		fill(t, client, control, i+1, 1)
		ahead.Add(int64(8 * 24 * time.Hour))
		testwait.True(t, "retention on another node", func() bool { return start(control) == int64(i+2) })
	}
	expect.That(leaderOf(c, client, "t"), start("t")).Is(t, leader, int64(0))

	toEtcd.Heal(leader, 0)
	retain("1000")
	testwait.True(t, "retention to resume", func() bool { return start("t") == 1 })
}

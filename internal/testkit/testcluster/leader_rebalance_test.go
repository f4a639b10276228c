package testcluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Node 2 keeps a leadership while the other nodes pass one on twice.
func TestAutoLeaderRebalanceOff(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	ctx, m, adm := t.Context(), c.metadata(t), c.admin(t)
	leads := func(topic string, id int32) {
		t.Helper()
		testwait.True(t, "the leader of "+topic, func() bool { return detail(t, adm, topic).Leader == id })
	}
	for topic, nodes := range map[string][]int32{"kept": {2, 1, 3}, "passed": {3, 1, 2}} {
		expect.That(assigned(topic, nodes).RequestWith(ctx, c.Client())).Is(t, expect.Any, nil)
		c.inSync(t, topic, 3)
		leads(topic, nodes[0])
	}
	mustSucceed(t, alterResult(adm.AlterBrokerConfigs(ctx, configChanges("auto.leader.rebalance.enable=false"), 2)))
	m.assign(cluster.TopicPartition{Topic: "kept"}, 1, 2, 3)
	for _, nodes := range [][]int32{{1, 3, 2}, {3, 1, 2}} {
		m.assign(cluster.TopicPartition{Topic: "passed"}, nodes...)
		leads("passed", nodes[0])
	}
	expect.That(detail(t, adm, "kept").Leader).Is(t, 2)
	expect.That(adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"kept": {0: {}}})).Is(t, expect.Any, nil)
	leads("kept", 1)
}

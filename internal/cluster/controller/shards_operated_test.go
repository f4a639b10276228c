package controller

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestShardsAvoidNodesAtTheirLimit(t *testing.T) {
	m := newShardModel(t, 4)
	small := m.Nodes[4]
	small.MaxReplicas = 10
	m.Nodes[4] = small
	m.say("topic a id=a partitions=40 rf=3")
	m.say("topic b id=b partitions=1 rf=3")
	m.settle()
	if replicas, _ := m.counts(); m.Assignments.Len() != 41 || replicas[4] > 10 {
		t.Errorf("%d of 41 partitions are placed: %v", m.Assignments.Len(), replicas)
	}
}

func TestNewPartitionsUseANewRack(t *testing.T) {
	m := newShardModel(t, 0)
	for i, rack := range "aabb" {
		m.say("node %d rack=%c", i+1, rack)
	}
	m.say("topic old id=old partitions=48 rf=3")
	m.settle()
	m.say("paused")
	m.say("node 5 rack=c")
	m.say("topic new id=new partitions=200 rf=3")
	m.settle()
	for i := range int32(200) {
		if a := m.Assignments.Get(cluster.TopicPartition{Topic: "new", Partition: i}); !hasNode(a.Replicas, 5) {
			t.Fatalf("new/%d is on %v", i, a.Replicas)
		}
	}
	if len(m.Shards) > 16+20 {
		t.Errorf("%d shards, want at most four more for each node", len(m.Shards))
	}
}

func TestNoSplitOnFullDisks(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("topic a id=a partitions=24 rf=3")
	m.settle()
	m.say("paused")
	m.say("node 1 state=full")
	m.say("node 2 state=full")
	m.say("node 4")
	m.say(`ask o {"kind":"move","topic":"a","partition":0,"replicas":[1,2,4]}`)
	if m.settle(); m.splits > 0 || !strings.Contains(m.Ops["o"].Reason, "disks are full") {
		t.Fatalf("%d splits: %+v", m.splits, m.Ops["o"])
	}
	m.say("node 2")
	if m.settle(); m.Ops["o"].State != cluster.OpDone {
		t.Errorf("with room: %+v", m.Ops["o"])
	}
}

// Nodes 1 and 2 of a shard are down, and no assignment names it.
func TestShardWithoutMajorityIsRetired(t *testing.T) {
	const first, second = `ask o {"kind":"decommission","node":1}`, `ask p {"kind":"decommission","node":2}`
	for name, c := range map[string]struct {
		script  []string
		state   cluster.OpState // of the first decommission
		retired bool
	}{
		"both may return":         {[]string{"delete a"}, "", false},
		"one may return":          {[]string{"delete a", first}, cluster.OpDone, false},
		"both are decommissioned": {[]string{"delete a", first, second}, cluster.OpDone, true},
		"both return empty":       {[]string{"delete a", "node 1 inc=new", "node 2 inc=new"}, "", true},
		"both return and elect":   {[]string{"vanish a", "node 1", "node 2", first}, cluster.OpRunning, false},
		"the assignment was lost": {[]string{first, second}, cluster.OpRefused, false},
		"a key is invalid":        {[]string{"vanish a", "broken topics/a", first, second}, cluster.OpRefused, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newShardModel(t, 3)
			m.say("topic a id=a partitions=1 rf=3")
			m.settle()
			m.headless[m.shardOf("a", 0)] = true
			m.Assignments = cluster.AssignmentMap{}
			for _, line := range append([]string{"lost 1", "lost 2", "node 4", "node 5"}, c.script...) {
				m.do(t, line)
			}
			if m.settle(); (len(m.Shards) == 0) != c.retired || m.Ops["o"].State != c.state {
				t.Errorf("shards %v, operation %+v", m.Shards, m.Ops["o"])
			}
		})
	}
}

func TestConfirmedShardsGetNewPartitions(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("topic a id=a partitions=12 rf=3")
	m.settle()
	for tp, a := range m.Assignments.All() {
		m.say(`ask o%[1]d {"kind":"move","topic":"a","partition":%[1]d,"replicas":[%d,%d,%d]}`, tp.Partition, a.Replicas[0].Node, a.Replicas[1].Node, a.Replicas[2].Node)
	}
	m.settle()
	m.say("topic b id=b partitions=12 rf=3")
	if m.settle(); len(m.Shards) != 12 {
		t.Errorf("%d shards, want 12", len(m.Shards))
	}
}

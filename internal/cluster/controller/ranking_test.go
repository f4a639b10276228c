package controller

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func TestStandInsRespectTheReplicaLimit(t *testing.T) {
	for _, c := range []struct {
		name, prefix string // internal topics share no shards
		away         []int32
		most         int
	}{
		{"drained", "t", nil, 6},
		{"drained, without shards", "__t", nil, 6},
		{"the large node is away", "t", []int32{4}, 6 * cluster.Overcommit},
		{"both are away", "t", []int32{3, 4}, 6},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newShardModel(t, 0)
			m.addNodes("a/0 b/0 c/6 d/0")
			met := []cluster.Node{m.Nodes[3], m.Nodes[4]}
			m.facts.Met = func() []cluster.Node { return met }
			m.Wishes = map[int32]cluster.NodeWish{3: {State: cluster.WishDrained}, 4: {State: cluster.WishDrained}}
			for _, id := range c.away {
				delete(m.Nodes, id)
			}
			for i := range 8 {
				m.say("topic %s%d id=t%[2]d partitions=2 rf=3", c.prefix, i)
			}
			m.settle()
			if replicas, _ := m.counts(); m.Assignments.Len() != 16 || replicas[3] > c.most {
				t.Errorf("%d of 16 partitions are placed: %v; want at most %d on node 3", m.Assignments.Len(), replicas, c.most)
			}
		})
	}
}

// A stand-in's replica must name the disk that the node will return with.
func TestStandInsKeepTheirIncarnation(t *testing.T) {
	s := newScene(t, "paused; nodes aaa; solo x 124; topic t id=t rf=5")
	s.facts.Met = func() []cluster.Node { return []cluster.Node{{Node: 5, Incarnation: "i5"}} }
	s.act()
	got := ""
	for _, r := range s.Assignments.Get(cluster.TopicPartition{Topic: "t"}).Replicas {
		got += r.Incarnation
	}
	if got != "i2i3i1i4i5" {
		t.Errorf("the replicas are on the disks %q", got)
	}
}

func TestSmallNodeThatIsDownStopsNoTopic(t *testing.T) {
	for _, prefix := range []string{"t", "__t"} {
		m := newShardModel(t, 0)
		m.addNodes("a/0 b/0 c/3")
		met := []cluster.Node{m.Nodes[3]}
		m.facts.Met = func() []cluster.Node { return met }
		delete(m.Nodes, 3)
		if room := m.Capacity(met...); room.Take(4, 3) != nil || room.Take(3, 3) == nil || room.Take(2, 3) != nil {
			t.Error("the strict limit must add up topics that are not placed yet")
		}
		for i := range 5 {
			m.say("topic %s%d id=t%[2]d partitions=2 rf=3", prefix, i)
		}
		m.settle()
		if got := m.Assignments.ReplicasOn(3); got != 10 {
			t.Errorf("%s: node 3 has %d replicas", prefix, got)
		}
		if m.Capacity(met...).Take(1, 3) == nil || m.Capacity(met...).Take(1, 2) != nil {
			t.Errorf("%s: the strict limit must refuse exactly the topics that need node 3", prefix)
		}
	}
}

func TestAcceptedTopicIsPlacedWithinTheLimits(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.For(t), 0))
	for range 500 {
		m := newShardModel(t, 0)
		for id := range 3 + r.Int32N(4) {
			m.addNodes(fmt.Sprintf("%c/%d", 'a'+r.Int32N(3), r.IntN(12)))
			n := m.Nodes[id+1]
			n.State = []string{cluster.StateReady, cluster.StateDraining, cluster.StateFull}[r.IntN(3)]
			m.Nodes[id+1] = n
		}
		partitions, factor := 1+r.IntN(15), 1+r.IntN(len(m.Nodes))
		if m.Capacity().Take(partitions, factor) != nil {
			continue
		}
		m.say("topic %st id=t partitions=%d rf=%d", []string{"", "__"}[r.IntN(2)], partitions, factor)
		m.settle()
		for id, n := range m.Nodes {
			if held := m.Assignments.ReplicasOn(id); m.Assignments.Len() != partitions || cluster.Vacancies(n.MaxReplicas, held) < 0 {
				t.Fatalf("%d of %d partitions with %d replicas are placed, %d on node %d of %+v", m.Assignments.Len(), partitions, factor, held, id, m.Nodes)
			}
		}
	}
}

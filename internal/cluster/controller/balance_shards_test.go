package controller

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// addNodes adds a node for each RACK/MAX-REPLICAS.
func (m *shardModel) addNodes(nodes string) {
	for spec := range strings.FieldsSeq(nodes) {
		id := int32(len(m.Nodes) + 1)
		m.say("node %d rack=%c", id, spec[0])
		n := m.Nodes[id]
		if _, err := fmt.Sscan(spec[2:], &n.MaxReplicas); err != nil {
			m.t.Fatal(err)
		}
		m.Nodes[id] = n
	}
}

func TestUnequalNodesNeedFewSplits(t *testing.T) {
	for _, nodes := range []string{"c/0 c/0 a/0 b/33 a/0 d/57 c/0", "c/0 d/0 a/0 b/0 b/28", "a/0 a/0 a/0 a/10", "c/0 d/0 a/0 b/0 b/0", "a/0 a/0 b/0 b/0 c/0"} {
		m := newShardModel(t, 0)
		m.addNodes(nodes)
		for i := range 20 {
			m.say("topic t%[1]d id=t%[1]d partitions=30 rf=3", i)
			m.settle()
		}
		if m.splits > 2*len(m.Nodes) {
			t.Errorf("%s: %d splits", nodes, m.splits)
		}
	}
}

// Nodes 1 and 2 are alone in their racks, so the others stay below the average.
func TestNodesOfOneRackAreBalanced(t *testing.T) {
	m := newShardModel(t, 0)
	m.addNodes("a/0 b/0 c/0")
	m.say("topic a id=a partitions=600 rf=3")
	m.settle()
	m.addNodes("c/0 c/0")
	m.settle()
	if n, _ := m.counts(); min(n[3], n[4], n[5]) < 180 || m.splits > 10 {
		t.Errorf("after %d splits: %v", m.splits, n)
	}
}

func TestBalancerObeysReplicaLimit(t *testing.T) {
	for _, small := range []string{"a/10", "b/10"} {
		m := newShardModel(t, 0)
		m.addNodes("a/0 a/0 a/0")
		m.say("topic a id=a partitions=600 rf=3")
		m.settle()
		m.addNodes(small)
		m.settle()
		if replicas, _ := m.counts(); replicas[4] != 10 {
			t.Errorf("%s: %v", small, replicas)
		}
	}
}

func TestDecommissionSplitsShardsToFit(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("paused")
	m.say("topic a id=a partitions=120 rf=3")
	m.settle()
	m.addNodes("a/65 a/55")
	m.say(`ask o {"kind":"decommission","node":3}`)
	m.settle()
	if replicas, _ := m.counts(); replicas[4] != 65 || replicas[5] != 55 || m.splits != 1 {
		t.Errorf("after %d splits: %v", m.splits, replicas)
	}
}

func TestOnlyNewShardsGetPartitionsWithoutLeader(t *testing.T) {
	for age, want := range map[time.Duration]int{time.Second: 2, time.Minute: 1} {
		m := newShardModel(t, 3)
		m.facts.ShardsPerNode = 1
		m.say("topic a id=a partitions=3 rf=3")
		m.settle()
		id := cluster.ShardID(m.shardOf("a", 0))
		m.headless[id.Shard()], m.facts.Created = true, map[cluster.RaftGroupID]time.Time{id: now.Add(-age)}
		m.say("topic b id=b partitions=3 rf=3")
		if m.settle(); len(m.PartitionsOf(id)) != want || m.Assignments.Len() != 6 {
			t.Errorf("after %s the shard has %v, and %d partitions are placed", age, m.PartitionsOf(id), m.Assignments.Len())
		}
	}
}

// settle fails if splits and merges undo each other.
func TestSplitsAndMergesReachAFixedPoint(t *testing.T) {
	for seed := range testseed.Each(t, 10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m, rnd := newShardModel(t, 0), rand.New(rand.NewPCG(seed, 0))
			m.Level.Level, m.facts.ShardsPerNode = featurelevel.Merges, 1+rnd.IntN(4)
			for i := range 7 {
				m.addNodes(fmt.Sprintf("%c/%d", 'a'+rnd.IntN(4), max(rnd.IntN(300)-200, 0)))
				m.say("topic t%[1]d id=t%[1]d partitions=30 rf=3", i)
				m.settle()
			}
			replicas, _ := m.counts()
			for id, n := range m.Nodes {
				if n.MaxReplicas > 0 && replicas[id] > n.MaxReplicas {
					t.Errorf("node %d has %d replicas, and a limit of %d", id, replicas[id], n.MaxReplicas)
				}
			}
		})
	}
}

func TestSplitsAndMergesEndWhileANodeIsDrained(t *testing.T) {
	for _, partitions := range []int{44, 56} {
		m := newShardModel(t, 3)
		m.Level.Level, m.facts.ShardsPerNode = featurelevel.Merges, 1
		m.say("topic a id=a partitions=%d rf=3", partitions)
		m.settle()
		m.say(`ask d {"kind":"drain","node":3}`)
		m.step()
		m.say("node 4")
		m.say("node 5")
		m.say("node 6")
		m.settle()
	}
}

// Internal topics leave the nodes a few replicas apart, which is more than a new shard weighs.
func TestFirstShardsAreSpreadEvenly(t *testing.T) {
	for _, racks := range []string{"aaaa", "aaaaa", "aaaaaaa", "aaaaaaaaaaaa", "aabbcc", "aaabbbccc", "abcde", "aabbccdd"} {
		for _, size := range []int{1, 8 * len(racks)} {
			for internal := range 9 {
				m := newShardModel(t, 0)
				m.facts.ShardsPerNode = 1
				for _, rack := range racks {
					m.addNodes(string(rack) + "/0")
				}
				m.say("paused")
				for i := range internal {
					m.say("topic __i%[1]d id=i%[1]d partitions=1 rf=3", i)
				}
				m.settle()
				for i := range 8 * len(racks) / size {
					m.say("topic t%[1]d id=t%[1]d partitions=%[2]d rf=3", i, size)
					m.settle()
				}
				if replicas, leads := m.counts(); spread(m.model, replicas) > 3 || spread(m.model, leads) > 1 || len(m.Shards) != len(racks) {
					t.Errorf("racks %s, topics of %d after %d internal ones: replicas %v, leaders %v, %d shards", racks, size, internal, replicas, leads, len(m.Shards))
				}
			}
		}
	}
}

func TestRacksOfDifferentSizesAreFilledEvenly(t *testing.T) {
	for _, racks := range []string{"aabbc", "aaabb", "aaabbcc", "aaabbbcc", "aabbccd"} {
		m := newShardModel(t, 0)
		m.facts.ShardsPerNode = 1
		for _, rack := range racks {
			m.addNodes(string(rack) + "/0")
		}
		m.say("paused")
		for i := range 30 {
			m.say("topic t%[1]d id=t%[1]d partitions=12 rf=3", i)
			m.settle()
		}
		replicas, _ := m.counts()
		for a, more := range replicas {
			for b, fewer := range replicas {
				if racks[a-1] == racks[b-1] && 100*more > 120*fewer {
					t.Errorf("racks %s: node %d has %d replicas, and node %d has %d", racks, a, more, b, fewer)
				}
			}
		}
	}
}

func TestNewTopicDoesNotPileOntoANewNode(t *testing.T) {
	m := newShardModel(t, 6)
	m.facts.ShardsPerNode = 1
	m.say("paused")
	m.say("topic a id=a partitions=120 rf=3")
	m.settle()
	m.say("node 7")
	m.say("topic b id=b partitions=70 rf=3")
	m.settle()
	if replicas, _ := m.counts(); replicas[7] > 30 {
		t.Errorf("replicas %v", replicas)
	}
}

// fill gives all partitions a size, and each node a disk, whose free space follows the node's replicas.
func (m *shardModel) fill(partitionBytes int64, disk func(node int32) int64) {
	m.t.Helper()
	m.bytes = map[cluster.TopicPartition]int64{}
	for tp := range m.Assignments.All() {
		m.bytes[tp] = partitionBytes
	}
	for round := 0; round == 0 || m.step(); round++ {
		replicas := map[int32]int{} // by the shards' keys, which the assignments follow later
		for _, a := range m.Assignments.All() {
			for _, r := range m.Shards[a.Shard].Replicas {
				replicas[r.Node]++
			}
		}
		for id, n := range m.Nodes {
			if n.Room = disk(id) - int64(replicas[id])*partitionBytes; n.Room <= 0 || round > 200 {
				m.t.Fatalf("after %d rounds and %d splits: %v", round, m.splits, replicas)
			}
			n.Capacity = disk(id)
			m.Nodes[id] = n
		}
	}
}

func TestShardsAreSplitToFitTheDisks(t *testing.T) {
	const mib = 1 << 20
	m := newShardModel(t, 6)
	m.Level.Level, m.facts.ShardsPerNode = featurelevel.Merges, 1
	m.say("topic a id=a partitions=48 rf=3")
	m.settle()
	m.say(`ask o {"kind":"decommission","node":1}`)
	m.fill(4*mib, func(int32) int64 { return 176 * mib })
	if replicas, _ := m.counts(); replicas[1] != 0 || m.splits > 10 {
		t.Errorf("a decommission: %v after %d splits", replicas, m.splits)
	}

	m = newShardModel(t, 3)
	m.Level.Level, m.facts.ShardsPerNode = featurelevel.Merges, 1
	m.say("topic a id=a partitions=48 rf=3")
	m.settle()
	m.say("node 4")
	m.fill(4*mib, func(node int32) int64 { return map[bool]int64{true: 50 * mib, false: 500 * mib}[node == 4] })
	if replicas, _ := m.counts(); replicas[4] < 7 || m.splits > 10 {
		t.Errorf("a new node with a small disk: %v after %d splits", replicas, m.splits)
	}
}

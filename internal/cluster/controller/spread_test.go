package controller

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// growing is a cluster with default settings, whose partitions report sizes.
type growing struct {
	*shardModel
	racks int
	sizes map[string]int64 // of each partition, by topic
}

func newGrowing(t testing.TB, racks int) *growing {
	m := &growing{shardModel: newShardModel(t, 0), racks: racks, sizes: map[string]int64{}}
	m.Level.Level = featurelevel.Known
	m.facts.ShardsPerNode = 1
	m.bytes = map[cluster.TopicPartition]int64{}
	m.growTo(3)
	return m
}

func (m *growing) growTo(nodes int) {
	m.t.Helper()
	for id := len(m.Nodes); id < nodes; id++ {
		m.say("node %d rack=r%d", id+1, id%m.racks)
	}
	m.settle()
}

func (m *growing) create(topic string, partitions int, size int64) {
	m.t.Helper()
	m.say("topic %[1]s id=%[1]s partitions=%d rf=3", topic, partitions)
	m.settle()
	m.write(topic, size)
}

func (m *growing) write(topic string, size int64) {
	m.sizes[topic] = size
	for i := range m.Topics.Get(topic).Partitions {
		m.bytes[cluster.TopicPartition{Topic: topic, Partition: i}] = size
	}
}

// countsOf returns a topic's preferred leaders and replicas on each node.
func (m *growing) countsOf(topic string) (leaders, replicas map[int32]int) {
	leaders = map[int32]int{}
	replicas = map[int32]int{}
	for i := range m.Topics.Get(topic).Partitions {
		a := m.Assignments.Get(cluster.TopicPartition{Topic: topic, Partition: i})
		leaders[a.Replicas[0].Node]++
		for _, r := range a.Replicas {
			replicas[r.Node]++
		}
	}
	return leaders, replicas
}

// expectSpread checks the topics with records. Replicas are compared within each rack.
func (m *growing) expectSpread(when string) {
	m.t.Helper()
	racks := map[string][]int32{}
	nodes := 0
	for id, n := range m.Nodes {
		if m.Wishes[id].State == "" {
			racks[n.Rack] = append(racks[n.Rack], id)
			nodes++
		}
	}
	for topic, size := range m.sizes {
		if size == 0 {
			continue
		}
		leaders, replicas := m.countsOf(topic)
		even := float64(m.Topics.Get(topic).Partitions) / float64(nodes)
		for _, rack := range racks {
			mean := 0.0
			for _, id := range rack {
				mean += float64(replicas[id]) / float64(len(rack))
			}
			for _, id := range rack {
				if math.Abs(float64(leaders[id])-even) >= 1 {
					m.t.Fatalf("%s: %s has the leaders %v", when, topic, leaders)
				}
				if math.Abs(float64(replicas[id])-mean) > 2.5+mean/10 {
					m.t.Fatalf("%s: %s has the replicas %v", when, topic, replicas)
				}
			}
		}
	}
}

func (m *growing) expectShards(when string, perNode float64) {
	m.t.Helper()
	replicas, leads := m.counts()
	m.t.Logf("%s: %d shards, %d splits and merges, %d copies, replicas %v, leaders %v", when, len(m.Shards), m.splits, m.copied, replicas, leads)
	if float64(len(m.Shards)) > perNode*float64(len(m.Nodes)) {
		m.t.Errorf("%s: %d shards on %d nodes", when, len(m.Shards), len(m.Nodes))
	}
}

func TestBusyTopicSpreadsOverNewNodes(t *testing.T) {
	for _, partitions := range []int{3, 5, 7, 12, 16, 50, 100} {
		t.Run(fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			m := newGrowing(t, 1)
			for _, topic := range []string{"a", "b", "c", "d", "e", "f"} {
				m.create(topic, 12, 0)
			}
			m.create("busy", partitions, 1<<20)
			for _, nodes := range []int{6, 7} {
				when := fmt.Sprint(nodes, " nodes")
				m.growTo(nodes)
				m.expectSpread(when)
				m.expectShards(when, 2)
			}
		})
	}
}

// settle fails if the planners undo each other's changes.
func TestTopicsSpreadAndStay(t *testing.T) {
	for seed := range testseed.Each(t, 12) {
		t.Run(fmt.Sprint("RAFTSMAN_SEED=", seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			pick := func(of ...int) int { return of[rnd.IntN(len(of))] }
			m := newGrowing(t, pick(1, 1, 1, 2, 3, 9))
			m.facts.ShardsPerNode = pick(1, 1, 1, 0, 2)
			m.facts.Moves = pick(1, 8, 8, 8)
			t.Logf("%d racks, %d shards for each node, %d moves", m.racks, m.facts.ShardsPerNode, m.facts.Moves)
			for i := range 1 + rnd.IntN(8) {
				prefix := []string{"t", "t", "t", "__"}[rnd.IntN(4)]
				m.create(fmt.Sprint(prefix, i), pick(1, 2, 5, 7, 12, 50, 100), int64(pick(0, 0, 1<<10, 1<<20, 100<<20)))
			}
			for len(m.Nodes) < 7 {
				m.growTo(len(m.Nodes) + pick(1, 1, 3))
				when := fmt.Sprint(len(m.Nodes), " nodes")
				m.expectSpread(when)
				m.expectShards(when, 5)
			}
			for _, topic := range slices.Sorted(maps.Keys(m.sizes)) {
				m.write(topic, max(m.sizes[topic], 1<<20))
			}
			m.settle()
			m.expectSpread("with records in all topics")
			m.say(`ask out {"kind":"decommission","node":%d}`, 1+rnd.IntN(len(m.Nodes)))
			m.settle()
			m.expectSpread("after a decommission")
			m.expectShards("after a decommission", 5)
		})
	}
}

func TestLopsidedClustersAreSpread(t *testing.T) {
	for seed := range testseed.Each(t, 6) {
		t.Run(fmt.Sprint("RAFTSMAN_SEED=", seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			m := newGrowing(t, 1)
			m.say("paused")
			m.growTo(6)
			for _, topic := range []string{"a", "b", "c", "d"} {
				m.create(topic, 12, rnd.Int64N(3)<<20)
				nodes := rnd.Perm(6)
				for i := range 12 {
					m.say(`ask %[1]s%[2]d {"kind":"move","topic":%[1]q,"partition":%[2]d,"replicas":[%d,%d,%d]}`,
						topic, i, nodes[i%3]+1, nodes[(i+1)%3]+1, nodes[(i+2)%3]+1)
				}
			}
			m.settle()
			clear(m.Ops)
			m.Rebalance.Paused = false
			m.settle()
			m.expectSpread("at the end")
			m.expectShards("at the end", 4)
		})
	}
}

// A decommission first leaves one node with twice the leaders, and spreading those copies more replicas.
func TestSpreadingCopiesLittle(t *testing.T) {
	for _, c := range []struct{ partitions, from, to, copies int }{{40, 3, 5, 48}, {300, 3, 5, 360}, {60, 3, 6, 90}, {40, 5, 4, 24 * 3 / 2}} {
		m := newGrowing(t, 1)
		m.growTo(c.from)
		m.create("t", c.partitions, 1<<20)
		m.growTo(c.to)
		if c.to < c.from {
			m.say(`ask out {"kind":"decommission","node":%d}`, c.from)
			m.settle()
		}
		when := fmt.Sprintf("%+v", c)
		m.expectSpread(when)
		m.expectShards(when, 2)
		if m.copied > c.copies {
			t.Errorf("%s: %d copies", when, m.copied)
		}
	}
}

// Whatever layout limits, operators and earlier controllers have left, the balancer comes to an end.
func TestSpreadingEndsDespiteObstacles(t *testing.T) {
	for seed := range testseed.Each(t, 12) {
		t.Run(fmt.Sprint("RAFTSMAN_SEED=", seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			m := newGrowing(t, 1+rnd.IntN(4))
			for i := range 5 {
				m.create(fmt.Sprint([]string{"t", "t", "__"}[rnd.IntN(3)], i), 4+rnd.IntN(30), 0)
			}
			for _, topic := range slices.Sorted(maps.Keys(m.sizes)) {
				for i := range m.Topics.Get(topic).Partitions {
					m.bytes[cluster.TopicPartition{Topic: topic, Partition: i}] = rnd.Int64N(2) << rnd.IntN(31)
				}
				m.say(`ask %[1]s {"kind":"move","topic":%[1]q,"partition":%d,"replicas":[1,2,3]}`, topic, rnd.IntN(4))
			}
			m.settle()
			for range 4 {
				m.addNodes(fmt.Sprintf("%c/%d", 'a'+rnd.IntN(3), max(rnd.IntN(60)-30, 0)))
				m.settle()
			}
			m.say(`ask drain {"kind":"drain","node":%d}`, 1+rnd.IntN(7))
			m.settle()
			for id, n := range m.Nodes {
				if replicas, _ := m.counts(); n.MaxReplicas > 0 && replicas[id] > n.MaxReplicas {
					t.Errorf("node %d has %d replicas, and a limit of %d", id, replicas[id], n.MaxReplicas)
				}
			}
			for topic := range m.sizes {
				op := m.Ops[topic]
				if nodes := cluster.NodesOf(m.Assignments.Get(op.TP()).Replicas); !slices.Equal(nodes, op.Replicas) {
					t.Errorf("the pinned partition %s is on %v", op.TP(), nodes)
				}
			}
		})
	}
}

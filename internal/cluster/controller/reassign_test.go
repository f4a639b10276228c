package controller

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/featurelevel"
)

// layout has the nodes of partitions of topic "a".
type layout map[int32][]int32

func (m *shardModel) layout() layout {
	l := layout{}
	for tp, a := range m.Assignments {
		if tp.Topic == "a" {
			l[tp.Partition] = cluster.NodesOf(a.Replicas)
		}
	}
	return l
}

// submit creates a move for each partition, with the id NAME-PARTITION.
func (m *shardModel) submit(name string, plan layout) {
	for _, p := range slices.Sorted(maps.Keys(plan)) {
		m.say(`ask %s-%d {"kind":"move","topic":"a","partition":%d,"replicas":%s}`, name, p, p, strings.ReplaceAll(fmt.Sprint(plan[p]), " ", ","))
	}
}

func (m *shardModel) verify(plan layout) {
	m.t.Helper()
	m.settle()
	got := m.layout()
	for p, want := range plan {
		if !slices.Equal(got[p], want) {
			m.t.Fatalf("partition %d is on %v, want %v", p, got[p], want)
		}
	}
}

// shuffled returns the layout with one node in place of another, and the followers in random order.
func (l layout) shuffled(seed uint64, from, to int32) layout {
	rnd, plan := rand.New(rand.NewPCG(seed, 0)), layout{}
	for p := range int32(len(l)) {
		nodes := slices.Clone(l[p])
		if i := slices.Index(nodes, from); i >= 0 {
			nodes[i] = to
		}
		if rnd.IntN(2) == 0 {
			slices.Reverse(nodes[1:])
		}
		plan[p] = nodes
	}
	return plan
}

// reorderedModel has 96 partitions on nodes 1 to 3 with random orders of followers, and an empty node 4.
func reorderedModel(t *testing.T) *shardModel {
	m := newShardModel(t, 3)
	m.say("paused")
	m.say("topic a id=a partitions=96 rf=3")
	m.settle()
	m.say("node 4")
	plan := m.layout().shuffled(1, 0, 0)
	m.submit("superseded", plan.shuffled(2, 0, 0))
	m.submit("order", plan)
	m.verify(plan)
	return m
}

func TestFollowerOrderSplitsNothing(t *testing.T) {
	m := reorderedModel(t)
	plan := m.layout().shuffled(3, 3, 4)
	m.submit("move", plan)
	if m.verify(plan); m.splits > 0 {
		t.Errorf("%d splits", m.splits)
	}
}

func TestPlanSurvivesSplitsAndMerges(t *testing.T) {
	m := reorderedModel(t)
	before := m.layout()
	m.manifest = maxManifestBytes / 4
	if m.verify(before); m.splits == 0 {
		t.Error("no shard was split")
	}
	shards := len(m.Shards)
	m.manifest, m.Level.Level, m.Rebalance.Paused = 0, featurelevel.Merges, false
	if m.verify(before); len(m.Shards) >= shards {
		t.Error("no shards were merged")
	}
}

func TestShardMoveOrdersAllFollowers(t *testing.T) {
	m := reorderedModel(t)
	shard, want := m.shardOf("a", 0), layout{}
	nodes := cluster.NodesOf(m.Shards[shard].Replicas)
	slices.Reverse(nodes[1:])
	for p := range m.layout() {
		if m.shardOf("a", p) == shard {
			want[p] = nodes
		}
	}
	m.say(`ask o {"kind":"move","shard":%d,"replicas":[%d,%d,%d]}`, shard, nodes[0], nodes[1], nodes[2])
	m.verify(want)
}

func TestCancelledPartitionsReturnAndOthersMove(t *testing.T) {
	m := reorderedModel(t)
	before := m.layout()
	plan := before.shuffled(3, 3, 4)
	m.submit("move", plan)
	m.moving, m.lagging = true, []int32{4}
	m.settle()
	for p := int32(0); p < 96; p += 5 {
		m.say("cancel move-%d", p)
		plan[p] = before[p]
	}
	m.settle()
	m.moving, m.lagging = false, nil
	m.verify(plan)
}

func TestEmptiedNodeStaysEmpty(t *testing.T) {
	for _, end := range []string{"wait 90000", `ask u {"kind":"undrain","node":4}`} {
		m := newShardModel(t, 4)
		m.say("topic a id=a partitions=48 rf=3")
		m.settle()
		plan := layout{}
		for p, nodes := range m.layout() {
			if slices.Contains(nodes, 4) {
				plan[p] = []int32{1, 2, 3}
			}
		}
		m.submit("empty", plan)
		m.verify(plan)
		if replicas, _ := m.counts(); replicas[4] > 0 {
			t.Errorf("after the plan: %v", replicas)
		}
		m.do(t, end)
		m.settle()
		if replicas, _ := m.counts(); replicas[4] == 0 {
			t.Errorf("after %s: %v", end, replicas)
		}
	}
}

func TestDemotedNodeGetsNoLeaderships(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("topic a id=a partitions=48 rf=3")
	m.settle()
	plan := layout{}
	for p, nodes := range m.layout() {
		if nodes[0] == 3 {
			plan[p] = []int32{1, 2, 3}
		}
	}
	m.submit("demote", plan)
	m.verify(plan)
	if _, leads := m.counts(); leads[3] > 0 {
		t.Errorf("preferred leaderships: %v", leads)
	}
}

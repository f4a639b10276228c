package controller

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// layout has the nodes of partitions of topic "a".
type layout map[int32][]int32

func (m *shardModel) layout() layout {
	l := layout{}
	for tp, a := range m.Assignments.All() {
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
	for _, level := range []int{featurelevel.Shards, featurelevel.Merges} {
		m := reorderedModel(t)
		m.Level.Level = level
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

// Release 0.2.0 rejects an unfinished operation that has any other field.
func TestUnfinishedOperationsSuitOlderNodes(t *testing.T) {
	known := strings.Fields(`kind node topic partition replicas resize patient force cancel shard replication_factor
		state reason created started finished progress generation done total bytes_done bytes_total estimate_seconds`)
	field := regexp.MustCompile(`"(\w+)":`)
	m := reorderedModel(t)
	clear(m.Ops)
	m.submit("move", m.layout().shuffled(3, 3, 4))
	m.askFor(cluster.Op{Kind: cluster.OpTransfer, Topic: "a", Node: 2})
	m.askFor(cluster.Op{Kind: cluster.OpReplicationFactor, Topic: "a", ReplicationFactor: 4})
	m.askFor(cluster.Op{Kind: cluster.OpMerge, AllTopics: true})
	m.askFor(cluster.Op{Kind: cluster.OpDrain, Node: 3})
	for range 10 {
		m.step()
		for _, op := range m.Ops {
			data, _ := json.Marshal(op)
			for _, name := range field.FindAllStringSubmatch(string(data), -1) {
				if !op.State.Final() && !slices.Contains(known, name[1]) {
					t.Fatalf("%s in %s", name[1], data)
				}
			}
		}
	}
}

func TestPlanPinsOnlyItsPartitions(t *testing.T) {
	for added, want := range map[string]int{"a/0": 85, "b/0": 120} {
		m := newShardModel(t, 0)
		m.Level.Level = featurelevel.Merges
		m.addNodes("a/0 a/0 a/0")
		m.say("topic a id=a partitions=12 rf=3")
		m.say("topic big id=big partitions=120 rf=3")
		m.settle()
		plan := m.layout()
		m.submit("confirm", plan)
		if m.verify(plan); m.splits > 0 {
			t.Errorf("%d needless splits", m.splits)
		}
		m.addNodes(added)
		m.verify(plan)
		if replicas, leads := m.counts(); replicas[4] < want || leads[4] < 28 {
			t.Errorf("%s: replicas %v, leaderships %v", added, replicas, leads)
		}
	}
}

func TestOnlyEmptiedNodesAreSpared(t *testing.T) {
	for name, c := range map[string]struct {
		had, moved                 int32
		deleted, cancelled, spared bool
	}{
		"emptied":   {had: 8, moved: 8, spared: true},
		"nearly":    {had: 8, moved: 7, spared: true},
		"a few":     {had: 8, moved: 3},
		"one":       {had: 1, moved: 1},
		"deleted":   {had: 8, moved: 8, deleted: true},
		"cancelled": {had: 2, moved: 2, cancelled: true},
	} {
		m := newShardModel(t, 0)
		m.Level.Level, m.Rebalance.Paused = featurelevel.Merges, true
		m.addNodes("a/0 a/0 b/0")
		m.say("topic big id=big partitions=48 rf=3")
		m.settle()
		m.addNodes("c/0")
		m.say("topic a id=a partitions=%d rf=3", c.had)
		m.settle()
		for p := range c.moved {
			op := cluster.Op{Kind: cluster.OpMove, Topic: "a", Partition: p, Replicas: []int32{1, 2, 3}}
			if c.cancelled {
				op.State, op.PreviousNodes = cluster.OpCancelled, m.layout()[p]
			}
			for range 3 { // often enough to pass for an emptied node, if each counted
				m.askFor(op)
				m.settle()
			}
		}
		if c.deleted {
			m.say("delete a")
		}
		m.Rebalance.Paused = false
		m.settle()
		if replicas, _ := m.counts(); c.spared && replicas[4] > 1 || !c.spared && replicas[4] < 48 {
			t.Errorf("%s: %v", name, replicas)
		}
	}
}

func TestMoveWaitsForRoom(t *testing.T) {
	m := reorderedModel(t)
	m.addNodes("a/10")
	plan := m.layout().shuffled(3, 3, 5)
	m.submit("move", plan)
	m.settle()
	if replicas, _ := m.counts(); replicas[5] != 16 || !strings.Contains(m.Ops["move-95"].Reason, "--max-replicas") {
		t.Errorf("%v after %+v", replicas, m.Ops["move-95"])
	}
	for id, op := range m.Ops {
		op.Force = true
		m.Ops[id] = op
	}
	m.verify(plan)
}

func TestLastFollowerOrderWins(t *testing.T) {
	m := reorderedModel(t)
	plan := m.layout().shuffled(3, 3, 4)
	m.moving = true
	for i := range uint64(4) {
		plan = plan.shuffled(i, 0, 0)
		m.submit(fmt.Sprint("move", i), plan)
		m.settle()
	}
	m.moving = false
	if m.verify(plan); m.copied != len(plan) {
		t.Errorf("%d replicas were copied", m.copied)
	}
}

func TestShardReturnsBeforeMoveIsCancelled(t *testing.T) {
	m := reorderedModel(t)
	m.submit("move", m.layout().shuffled(3, 3, 4))
	m.moving, m.lagging = true, []int32{4}
	m.settle()
	m.say("cancel move-0")
	changes := Plan(&m.View, m.facts)
	back := slices.IndexFunc(changes, func(c Change) bool { return c.RaftGroup.ID.Shard() == m.shardOf("a", 0) })
	cancelled := slices.IndexFunc(changes, func(c Change) bool { return c.Op.State == cluster.OpCancelled })
	if back < 0 || cancelled < back {
		t.Errorf("changes: %v", changes)
	}
}

package controller

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func (m *shardModel) askFor(op cluster.Op) (id string) {
	m.Revision++
	id, op.CreateRevision, op.ModRevision = fmt.Sprint("op-", m.Revision), m.Revision, m.Revision
	if m.Ops == nil {
		m.Ops = map[string]cluster.Op{}
	}
	m.Ops[id] = op
	return id
}

// fragmented returns three nodes that each lead eight shards, and should lead two.
func fragmented(t *testing.T) *shardModel {
	m := newShardModel(t, 3)
	m.facts.ShardsPerNode = 8
	m.say("topic a id=a partitions=48 rf=3")
	m.settle()
	m.facts.ShardsPerNode, m.Level.Level = 2, featurelevel.Merges
	return m
}

func TestMergesUndoReassignments(t *testing.T) {
	m, rnd := newShardModel(t, 4), rand.New(rand.NewPCG(testseed.For(t), 0))
	m.Level.Level = featurelevel.Merges
	m.say("topic a id=a partitions=120 rf=3")
	m.settle()
	first := len(m.Shards)
	for range 3 {
		wanted := map[cluster.TopicPartition][]int32{}
		for p := range int32(120) {
			op := cluster.Op{Kind: cluster.OpMove, Topic: "a", Partition: p}
			for _, n := range rnd.Perm(4)[:3] {
				op.Replicas = append(op.Replicas, int32(n+1))
			}
			m.askFor(op)
			wanted[op.TP()] = op.Replicas
		}
		if m.settle(); len(m.Shards) > first {
			t.Errorf("%d shards have become %d", first, len(m.Shards))
		}
		slots := map[[2]int64]bool{}
		for tp, nodes := range wanted {
			a := m.Assignments.Get(tp)
			slots[[2]int64{int64(a.Shard), int64(a.Slot)}] = true
			if a.Replicas[0].Node != nodes[0] || !hasNode(a.Replicas, nodes[1]) || !hasNode(a.Replicas, nodes[2]) || a.Slot >= m.Shards[a.Shard].NextSlot {
				t.Errorf("%s should be on %v: %+v", tp, nodes, a)
			}
		}
		if len(slots) != len(wanted) {
			t.Errorf("%d slots for %d partitions", len(slots), len(wanted))
		}
	}
	clear(m.Ops) // a day later, the balancer may move the partitions again
	if m.settle(); len(m.Shards) > first {
		t.Errorf("after balancing, %d shards have become %d", first, len(m.Shards))
	}
}

func TestBalancerMergesOnlySmallQuietShards(t *testing.T) {
	statuses := func(change func(*cluster.ShardStatus)) func(*shardModel) {
		return func(m *shardModel) {
			for _, s := range m.Status {
				for shard, status := range s.Shards {
					change(&status)
					s.Shards[shard] = status
				}
			}
		}
	}
	for name, prevent := range map[string]func(*shardModel){
		"":            func(*shardModel) {},
		"level":       func(m *shardModel) { m.Level.Level = featurelevel.Shards },
		"paused":      func(m *shardModel) { m.Rebalance.Paused = true },
		"young":       func(m *shardModel) { m.facts.Young, _ = ages{}.young(&m.View, time.Now()) },
		"busy":        statuses(func(s *cluster.ShardStatus) { s.Busy = true }),
		"lagging":     statuses(func(s *cluster.ShardStatus) { s.Lagging = []int32{3} }),
		"unaccounted": statuses(func(s *cluster.ShardStatus) { s.Partitions++ }),
		"snapshot":    statuses(func(s *cluster.ShardStatus) { s.ManifestBytes = 1 << 20 }),
		"large": func(m *shardModel) {
			m.bytes = map[cluster.TopicPartition]int64{}
			for tp := range m.Assignments.All() {
				m.bytes[tp] = 3 << 30
			}
			m.tell()
		},
		"in use": func(m *shardModel) {
			m.addNodes("a/1")
			for p := range int32(48) { // these wait for room
				m.askFor(cluster.Op{Kind: cluster.OpMove, Topic: "a", Partition: p, Replicas: []int32{1, 2, 4}})
			}
			m.Rebalance.Paused = true
			m.settle()
			m.Rebalance.Paused = false
		},
		"placed by number": func(m *shardModel) {
			for shard, g := range m.Shards {
				m.askFor(cluster.Op{Kind: cluster.OpMove, Shard: shard, Replicas: cluster.NodesOf(g.Replicas), State: cluster.OpDone})
			}
		},
		"full": func(m *shardModel) {
			n := m.Nodes[3]
			n.State = cluster.StateFull
			m.Nodes[3] = n
		},
		"unshared": func(m *shardModel) {
			a := m.Topics.Get("a")
			a.Config = map[string]string{"raftsman.shared": "false"}
			m.Topics.Set("a", a)
		},
		"recovered": func(m *shardModel) {
			for shard, g := range m.Shards {
				g.Recovered = new(cluster.Recovery)
				m.Shards[shard] = g
			}
		},
	} {
		m := fragmented(t)
		prevent(m)
		merges := slices.DeleteFunc(Plan(&m.View, m.facts), func(c Change) bool { return len(c.Sources) < 2 })
		if len(merges) > 1 || (len(merges) == 1) != (name == "") {
			t.Errorf("%q: %v", name, merges)
		}
	}
	m := fragmented(t)
	if m.settle(); len(m.Shards) != 6 || m.copied > 0 {
		t.Errorf("%d shards are left, and %d replicas were copied", len(m.Shards), m.copied)
	}
}

func TestShardsGrowOld(t *testing.T) {
	v, seen, now := &fragmented(t).View, ages{}, time.Now()
	seen.young(v, now)
	moved := v.Shards[1]
	moved.Generation++
	v.Shards[1] = moved
	if young, next := seen.young(v, now.Add(time.Second)); len(young) != len(v.Shards) || next != mergeDelay-time.Second {
		t.Errorf("%v are young for %v", young, next)
	}
	if young, _ := seen.young(v, now.Add(mergeDelay)); !maps.Equal(young, map[int32]bool{1: true}) {
		t.Errorf("%v are young", young)
	}
}

func TestMergeOperation(t *testing.T) {
	m := fragmented(t)
	m.Rebalance.Paused, m.facts.ShardsPerNode = true, 0
	m.say("topic old id=old partitions=120 rf=3")
	m.say("topic older id=older partitions=3 rf=3")
	m.say("topic __internal id=i partitions=3 rf=3")
	m.settle()
	run := func(op cluster.Op, state cluster.OpState, reason string, shards int) {
		t.Helper()
		op.Kind = cluster.OpMerge
		id := m.askFor(op)
		if m.settle(); m.Ops[id].State != state || !strings.Contains(m.Ops[id].Reason, reason) || len(m.Shards) != shards {
			t.Fatalf("%d shards after %+v", len(m.Shards), m.Ops[id])
		}
		delete(m.Ops, id)
	}
	run(cluster.Op{}, cluster.OpRefused, "--shards-per-node 0", 24)
	m.facts.ShardsPerNode = 2
	first, other, sibling := m.shardOf("a", 0), m.shardOf("a", 1), m.shardOf("a", 3)
	run(cluster.Op{Shards: []int32{first, first}}, cluster.OpRefused, "different shards", 24)
	run(cluster.Op{Shards: []int32{first, 9999}}, cluster.OpRefused, "no shard 9999", 24)
	run(cluster.Op{Shards: []int32{first, other}}, cluster.OpRefused, "shard move", 24)
	run(cluster.Op{Topic: "none"}, cluster.OpRefused, "no topic", 24)
	run(cluster.Op{Topic: "__internal"}, cluster.OpRefused, "cannot join", 24)
	m.headless[sibling] = true
	run(cluster.Op{Shards: []int32{first, sibling}}, cluster.OpRunning, "needs a leader", 24)
	m.headless[sibling] = false
	run(cluster.Op{Shards: []int32{first, sibling}}, cluster.OpDone, "", 23)
	for _, c := range []struct {
		op    cluster.Op
		alone int
	}{{cluster.Op{}, 126}, {cluster.Op{Topic: "old"}, 6}, {cluster.Op{AllTopics: true}, 3}} {
		run(c.op, cluster.OpDone, "", 6)
		if alone := len(slices.Collect(m.RaftGroups())) - len(m.Shards); alone != c.alone {
			t.Errorf("%+v: %d partitions have their own raft groups", c.op, alone)
		}
	}
}

func TestOverlappingMergeFails(t *testing.T) {
	m := fragmented(t)
	m.Rebalance.Paused = true
	a, b, c := m.shardOf("a", 0), m.shardOf("a", 3), m.shardOf("a", 6)
	first := m.askFor(cluster.Op{Kind: cluster.OpMerge, Shards: []int32{a, b}})
	second := m.askFor(cluster.Op{Kind: cluster.OpMerge, Shards: []int32{b, c}})
	m.settle()
	if op := m.Ops[second]; m.Ops[first].State != cluster.OpDone || op.State != cluster.OpFailed || !strings.Contains(op.Reason, fmt.Sprint("without shard ", c)) {
		t.Errorf("%+v", m.Ops)
	}
}

func TestInvalidKeyKeepsMergedShards(t *testing.T) {
	m := fragmented(t)
	m.Rebalance.Paused = true
	before := len(m.Shards)
	m.askFor(cluster.Op{Kind: cluster.OpMerge, Shards: []int32{m.shardOf("a", 0), m.shardOf("a", 3)}})
	m.step()
	m.say("broken assignments/other/0")
	if m.settle(); len(m.Shards) != before+1 {
		t.Errorf("%d shards have become %d", before, len(m.Shards))
	}
	clear(m.Broken)
	if m.settle(); len(m.Shards) != before-1 {
		t.Errorf("after the repair, %d shards have become %d", before, len(m.Shards))
	}
}

func TestBundles(t *testing.T) {
	shard := func(partitions int, pinned bool) *raftGroup {
		g := &raftGroup{partitions: make([]*partition, partitions), pinned: pinned}
		g.Replicas = []cluster.Replica{{Node: 1}}
		return g
	}
	for other, want := range map[*raftGroup]int{shard(128, false): 1, shard(129, false): 2, shard(1, true): 2} {
		if got := len(bundles([]*raftGroup{shard(128, false), other})); got != want {
			t.Errorf("%d partitions, pinned %t: %d bundles, want %d", other.weight(), other.pinned, got, want)
		}
	}
}

func TestMergeOfLargeManifestsFails(t *testing.T) {
	m := fragmented(t)
	m.Rebalance.Paused, m.manifest = true, maxManifestBytes
	m.settle()
	id := m.askFor(cluster.Op{Kind: cluster.OpMerge, Shards: []int32{m.shardOf("a", 0), m.shardOf("a", 3)}})
	if m.settle(); m.Ops[id].State != cluster.OpRefused || !strings.Contains(m.Ops[id].Reason, "manifests") {
		t.Errorf("%+v", m.Ops[id])
	}
}

package controller

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// shardModel is a model whose shards do at once what their keys say.
type shardModel struct {
	*model
	t        testing.TB
	bytes    map[cluster.TopicPartition]int64
	manifest int64          // bytes for each partition
	hot      []uint32       // slots of each shard
	headless map[int32]bool // shards without a leader
	moving   bool           // no shard reaches a changed assignment
	lagging  []int32        // nodes, in each shard
	splits   int
	copied   int // replicas of partitions that were moved
}

func newShardModel(t testing.TB, nodes int) *shardModel {
	m := &shardModel{model: newModel(), t: t, headless: map[int32]bool{}}
	m.Shards, m.Level.Level = map[int32]cluster.RaftGroup{}, featurelevel.Shards
	m.facts.ShardsPerNode, m.facts.Moves = 4, 8
	for id := range nodes {
		m.say("node %d", id+1)
	}
	return m
}

func (m *shardModel) say(format string, args ...any) { m.do(m.t, fmt.Sprintf(format, args...)) }

func (m *shardModel) tell() {
	m.report(nil, func(_ string, def int64) int64 { return def })
	for id, s := range m.Status {
		s.Shards = map[int32]cluster.ShardStatus{}
		m.Status[id] = s
	}
	for shard, a := range m.Shards {
		leader := slices.IndexFunc(a.Replicas, func(r cluster.Replica) bool { _, up := m.Nodes[r.Node]; return up })
		if n := len(m.PartitionsOf(cluster.ShardID(shard))); !m.headless[shard] {
			m.Status[a.Replicas[leader].Node].Shards[shard] = cluster.ShardStatus{Term: 2, Partitions: n, Hot: m.hot, Lagging: m.lagging, ManifestBytes: int64(n) * m.manifest, Moving: m.moving && len(a.Former) > 0}
		}
	}
	for tp, bytes := range m.bytes {
		a := m.Assignments.Get(tp)
		if a.Shard != 0 {
			a.Placement = m.Shards[a.Shard].Placement
		}
		leader := slices.IndexFunc(a.Replicas, func(r cluster.Replica) bool { _, up := m.Nodes[r.Node]; return up })
		reported := m.Status[a.Replicas[leader].Node].Bytes
		if reported[tp.Topic] == nil {
			reported[tp.Topic] = map[int32]int64{}
		}
		reported[tp.Topic][tp.Partition] = bytes
	}
}

// step plans and applies once, and says whether anything has changed.
func (m *shardModel) step() bool {
	m.t.Helper()
	m.tell()
	return m.act()
}

// act is step with the status that the nodes have last reported.
func (m *shardModel) act() bool {
	m.t.Helper()
	return m.commit(Plan(&m.View, m.facts))
}

// commit applies a plan, and reports whether it changes anything.
func (m *shardModel) commit(changes []Change) bool {
	m.t.Helper()
	changes = slices.DeleteFunc(changes, func(c Change) bool { return c.Kind == cluster.Blocked })
	if err := checkPlan(&m.View, changes); err != nil {
		m.t.Fatal(err)
	}
	counter := m.ReplicaIDs.ModRevision
	var others []Change
	for _, c := range changes {
		id := c.RaftGroup.ID
		if !id.IsShard() {
			c.CounterRevision = counter
			others = append(others, c)
			continue
		}
		if was := m.Shards[id.Shard()]; was.ModRevision != c.Revision {
			m.t.Fatalf("%s: based on revision %d, it is %d", c, c.Revision, was.ModRevision)
		}
		if c.Kind == cluster.PlaceShard && c.RaftGroup.Split != nil {
			m.splits++
		} else if c.Kind == cluster.Replace {
			m.copied += c.NewIDs * len(m.PartitionsOf(id))
		}
		if c.RaftGroup.ModRevision = m.Revision + 1; c.Placement() != nil {
			m.Shards[id.Shard()] = c.RaftGroup
		} else {
			delete(m.Shards, id.Shard())
		}
	}
	if err := m.apply(others); err != nil {
		m.t.Fatal(err)
	}
	return len(changes) > 0
}

func (m *shardModel) settle() {
	m.t.Helper()
	for round := 0; m.step(); round++ {
		if round > 2000 {
			m.t.Fatalf("no end of changes: %v", Plan(&m.View, m.facts))
		}
	}
}

func (m *shardModel) shardOf(topic string, partition int32) int32 {
	return m.Assignments.Get(cluster.TopicPartition{Topic: topic, Partition: partition}).Shard
}

func TestPartitionsShareShards(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("topic a id=a partitions=1000 rf=3")
	m.say("topic two id=two partitions=2 rf=2")
	m.say("topic __internal id=i partitions=2 rf=3")
	m.say("topic alone id=alone partitions=2 rf=3")
	alone := m.Topics.Get("alone")
	alone.Config = map[string]string{"raftsman.shared": "False"}
	m.Topics.Set("alone", alone)
	m.settle()
	if replicas, leads := m.counts(); len(m.Shards) != 12 || spread(m.model, leads) > 1 || spread(m.model, replicas) > 1 {
		t.Errorf("%d shards, replicas %v, leaders %v", len(m.Shards), replicas, leads)
	}
	for tp, a := range m.Assignments.All() {
		if (a.Shard != 0) != (tp.Topic == "a") {
			t.Errorf("%s is in shard %d", tp, a.Shard)
		}
	}
	m.say("delete a")
	if m.settle(); len(m.Shards) > 0 {
		t.Errorf("%d empty shards are left", len(m.Shards))
	}
}

// TestShardsAreBalanced: new nodes get their share, by splits where whole shards are too large.
func TestShardsAreBalanced(t *testing.T) {
	for _, partitions := range []int{30, 40, 100, 1000} {
		for _, nodes := range []int{4, 5, 7, 20} {
			m := newShardModel(t, 3)
			m.say("topic a id=a partitions=%d rf=3", partitions)
			m.settle()
			for id := 4; id <= nodes; id++ {
				m.say("node %d", id)
			}
			m.settle()
			replicas, leads := m.counts()
			mean := float64(partitions) / float64(nodes)
			if needed := 3*partitions - 3*(3*partitions/nodes); m.copied > needed+needed/20 {
				t.Errorf("%d partitions on %d nodes: %d replicas were moved, %d suffice", partitions, nodes, m.copied, needed)
			}
			if float64(spread(m.model, replicas)) > max(3*mean/5, 1) || float64(spread(m.model, leads)) > max(mean/5, 3) || m.splits > 4*nodes {
				t.Errorf("%d partitions on %d nodes after %d splits: replicas %v, leaders %v", partitions, nodes, m.splits, replicas, leads)
			}
		}
	}
}

func TestLargeShardsAreSplit(t *testing.T) {
	m := newShardModel(t, 3)
	m.facts.ShardsPerNode = 1
	m.say("paused")
	m.say("topic a id=a partitions=48 rf=3")
	m.settle()
	m.bytes = map[cluster.TopicPartition]int64{{Topic: "a"}: 2 * maxShardBytes}
	if m.settle(); m.splits != 1 || len(m.PartitionsOf(cluster.ShardID(m.shardOf("a", 0)))) != 1 {
		t.Errorf("after %d splits the large partition is with %v", m.splits, m.PartitionsOf(cluster.ShardID(m.shardOf("a", 0))))
	}
	m.manifest = maxManifestBytes / 8
	m.settle()
	for shard := range m.Shards {
		if n := len(m.PartitionsOf(cluster.ShardID(shard))); n > 8 {
			t.Errorf("shard %d has the manifests of %d partitions", shard, n)
		}
	}
	m.hot = []uint32{m.Assignments.Get(cluster.TopicPartition{Topic: "a", Partition: 47}).Slot}
	if m.settle(); len(m.PartitionsOf(cluster.ShardID(m.shardOf("a", 47)))) != 1 {
		t.Errorf("the hot partition is with %v", m.PartitionsOf(cluster.ShardID(m.shardOf("a", 47))))
	}
}

// TestSourceKeepsWhatIsNotTakenOver also has a node wiped meanwhile, and the partitions deleted.
func TestSourceKeepsWhatIsNotTakenOver(t *testing.T) {
	m := newShardModel(t, 3)
	m.facts.ShardsPerNode = 1
	m.say("topic a id=a partitions=3 rf=3")
	m.say("topic b id=b partitions=3 rf=3")
	m.settle()
	source := m.shardOf("a", 0)
	before := m.Shards[source]
	m.say(`ask x {"kind":"transfer","topic":"a","partition":0,"node":%d}`, before.Replicas[1].Node)
	m.step()
	into := slices.Max(slices.Collect(maps.Keys(m.Shards)))
	m.headless[into] = true
	m.say("node %d inc=new", before.Replicas[2].Node)
	m.say("wait 3600")
	if m.settle(); m.shardOf("a", 0) != source || m.Shards[source].Generation != before.Generation || m.Shards[into].Split == nil {
		t.Fatalf("the source is %+v, the new shard %+v", m.Shards[source], m.Shards[into])
	}
	m.say("delete a")
	m.settle()
	if _, left := m.Shards[into]; left || m.Shards[source].Generation == before.Generation {
		t.Errorf("the shards are %+v", m.Shards)
	}
}

// TestMovesOfOneShardGoTogether: they share a split, and one can be cancelled alone.
func TestMovesOfOneShardGoTogether(t *testing.T) {
	m := newShardModel(t, 3)
	m.facts.ShardsPerNode = 1
	m.say("paused")
	m.say("topic a id=a partitions=9 rf=3")
	m.settle()
	m.say("node 4")
	before := m.Shards[m.shardOf("a", 0)]
	names := m.PartitionsOf(cluster.ShardID(m.shardOf("a", 0)))[:2]
	for _, name := range names {
		m.say(`ask %[1]s {"kind":"move","topic":"a","partition":%[1]s,"replicas":[4,%d,%d]}`, name[2:], before.Replicas[1].Node, before.Replicas[2].Node)
	}
	m.say(`ask bad {"kind":"move","topic":"a","partition":8,"replicas":[1,2,9]}`)
	m.moving, m.lagging = true, []int32{4}
	m.settle()
	first, second := m.Ops[names[0][2:]], m.Ops[names[1][2:]]
	if m.splits != 1 || first.State != cluster.OpRunning || second.State != cluster.OpRunning || m.Ops["bad"].State != cluster.OpRefused {
		t.Fatalf("after %d splits: %+v", m.splits, m.Ops)
	}
	m.say("cancel %s", names[0][2:])
	if m.settle(); m.Ops[names[0][2:]].State != cluster.OpCancelled {
		t.Errorf("cancelled alone: %+v", m.Ops[names[0][2:]])
	}
	m.moving, m.lagging = false, nil
	m.settle()
	if replicas, _ := m.counts(); replicas[4] != 1 || m.Ops[names[1][2:]].State != cluster.OpDone {
		t.Errorf("replicas %v, operations %+v", replicas, m.Ops)
	}
}

// TestMissingKeysDeleteNoShard: a shard without assigned partitions stays until its leader reports none.
func TestMissingKeysDeleteNoShard(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("topic a id=a partitions=1 rf=3")
	m.settle()
	m.Topics = cluster.TopicMap{}
	m.Assignments = cluster.AssignmentMap{}
	retires := func() bool {
		return slices.ContainsFunc(Plan(&m.View, m.facts), func(c Change) bool { return c.Kind == cluster.Retire })
	}
	if retires() {
		t.Error("the shard is deleted while its leader reports a partition")
	}
	if m.tell(); !retires() {
		t.Error("the shard stays although its leader reports no partition")
	}
}

// A node's disk may be the last copy of a shard whose key is invalid or missing.
func TestDiskIsNeededForAnUnknownShard(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("topic a id=a partitions=1 rf=3")
	m.settle()
	shard := m.shardOf("a", 0)
	follower := m.Shards[shard].Replicas[1].Node
	if _, err := Without(&m.View, follower); err != nil {
		t.Fatal(err)
	}
	m.say("broken shards/%d", shard)
	if _, err := Without(&m.View, follower); err == nil {
		t.Error("the disk may be emptied although the shard's key is invalid")
	}
	clear(m.Broken)
	delete(m.Shards, shard)
	if _, err := Without(&m.View, follower); err == nil {
		t.Error("the disk may be emptied although the shard's key is missing")
	}
}

package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// After any change, Follow leaves the partitions and settings that a scan of the whole view calls for.
func TestFollowEqualsFullScan(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.For(t), 0))
	store, put := fixture.OwnStore(t)
	l, _ := newLone(t)
	defer l.close()
	var rescan atomic.Bool
	r, keys := l.r, store.Keys()
	r.view, r.rescan, r.maxBatch = store.View, func() { rescan.Store(true) }, 1<<19
	r.onShardStatus = func(cluster.RaftGroupID, uint64, replication.Status) {}
	placement := func(replica int) cluster.Placement {
		return cluster.Placement{Epoch: 1, Generation: 1, Replicas: []cluster.Replica{{Node: r.self, Incarnation: r.incarnation, ID: uint64(replica)}}}
	}
	put(keys.Level(), cluster.Level{Level: featurelevel.Merges})
	for shard := 1; shard <= 2; shard++ {
		g := cluster.RaftGroup{ID: cluster.ShardID(int32(shard)), Placement: placement(shard), NextSlot: 1000}
		put(keys.RaftGroup(g.ID), g)
	}
	var last *cluster.View
	for step := 10; step < 70; step++ {
		name, size := fmt.Sprint("t", rnd.IntN(4)), 1000+rnd.Int32N(1000)
		topic, exists := store.View().Topics.Lookup(name)
		_, deleted := store.View().Deleted[topic.ID]
		switch action := rnd.IntN(8); {
		case !exists || deleted:
			a := cluster.Assignment{TopicID: fmt.Sprint("id", step), Placement: placement(step)}
			if shard := rnd.IntN(3); shard > 0 {
				a.Shard, a.Slot, a.Placement = int32(shard), uint32(step), placement(shard)
			}
			put(keys.Topic(name), cluster.Topic{ID: a.TopicID, Partitions: 1, ReplicationFactor: 1})
			put(keys.Assignment(cluster.TopicPartition{Topic: name}), a)
		case action == 0:
			put(keys.Deleted(topic.ID), cluster.Tombstone{Topic: name, Deleted: time.Now()})
		case action == 1:
			put(keys.BrokerConfig(0), cluster.BrokerConfig{Config: map[string]string{"message.max.bytes": fmt.Sprint(size)}})
		case action == 2:
			put(keys.Node(2), cluster.Node{Node: 2, Incarnation: "i2", MaxBatch: size + 500})
		case action == 3:
			put(keys.Status(2), cluster.NodeStatus{Node: 2})
		default:
			topic.Config = map[string]string{"max.message.bytes": fmt.Sprint(size)}
			put(keys.Topic(name), topic)
		}
		put(keys.ProducerIDs(), cluster.Counter{Next: int64(step)}) // marks the end of the step
		testwait.True(t, fmt.Sprint("the partitions of step ", step), func() bool {
			v := store.View()
			if full := rescan.Swap(false); full && r.Reconcile(t.Context(), v) || !full && r.Follow(t.Context(), last, v) {
				rescan.Store(true)
			}
			last = v
			return v.ProducerIDs.Next == int64(step) && !rescan.Load() && matchesScan(r, v)
		})
	}
}

func matchesScan(r *Manager, v *cluster.View) bool {
	got, want := make(map[peers.PartitionID]int), make(map[peers.PartitionID]int)
	for tp, a := range v.Assignments.All() {
		if _, deleted := v.Deleted[a.TopicID]; !deleted {
			want[peers.PartitionID{TopicID: a.TopicID}] = int(r.Settings(v, tp.Topic).MaxMessageBytes)
		}
	}
	for _, o := range r.Replicas() {
		for _, p := range o.Partitions() {
			if indexed, _ := r.Get(idOf(p.Identity())); indexed != p {
				return false
			}
			got[idOf(p.Identity())] = p.MaxBatch()
		}
	}
	return maps.Equal(got, want) && r.Count() == len(want)
}

func TestSettingsReachPartitionsWithoutVisitingShard(t *testing.T) {
	t.Parallel()
	n := newTwoTopics(t)
	n.r.maxBatch = 1 << 19
	n.view.Store(new(*n.view.Load()))
	n.reconcile()
	n.r.openShards()[0].topics = nil // followShard would set it
	v := *n.view.Load()
	v.Topics.Set("big", cluster.Topic{ID: "big", Partitions: 3, Config: map[string]string{"max.message.bytes": "777"}})
	n.view.Store(&v)
	n.reconcile()
	if visited := n.r.openShards()[0].topics != nil; visited {
		t.Error("the shard's partitions were visited")
	}
	n.r.mu.Lock() // Get must not need it
	defer n.r.mu.Unlock()
	if p, _ := n.r.Get(peers.PartitionID{TopicID: "big", Index: 2}); p.MaxBatch() != 777 {
		t.Errorf("max.message.bytes is %d", p.MaxBatch())
	}
}

// A topic's key is overwritten with another id, and no tombstone names the old one.
func TestPartitionIgnoresSettingsOfNamesake(t *testing.T) {
	t.Parallel()
	n := newTwoTopics(t)
	n.r.maxBatch = 1 << 19
	solo := cluster.Placement{Epoch: 1, Generation: 1, Replicas: []cluster.Replica{{Node: n.r.self, Incarnation: n.r.incarnation, ID: 99}}}
	for _, id := range []string{"old", "new"} {
		v := *n.view.Load()
		v.Topics.Set("solo", cluster.Topic{ID: id, Partitions: 1, Config: map[string]string{"max.message.bytes": "777"}})
		v.Assignments.Set(cluster.TopicPartition{Topic: "solo"}, cluster.Assignment{TopicID: "old", Placement: solo})
		n.view.Store(&v)
		n.reconcile()
		if size := n.await(peers.PartitionID{TopicID: "old"}).MaxBatch(); (size == 777) != (id == "old") {
			t.Errorf("with the %s topic, max.message.bytes is %d", id, size)
		}
	}
}

// Nothing expires by a view from disk or by an invalid key, although the topic's value stays the same.
func TestRetentionFollowsSourceAndValidity(t *testing.T) {
	t.Parallel()
	r, topics := new(Manager), cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "T", Partitions: 1}})
	for i, v := range []*cluster.View{
		{Source: cluster.SourceDisk}, {Source: cluster.SourceEtcd},
		{Source: cluster.SourceEtcd, Broken: map[string]string{"topics/t": "invalid"}}, {Source: cluster.SourceEtcd},
	} {
		v.Topics = topics
		r.advance(v)
		if got, expires := r.sharedSettings("t").Get().RetentionTime, i%2 == 1; (got > 0) != expires {
			t.Errorf("view %d: the retention is %v", i, got)
		}
	}
}

package replica

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// A topic's sizes are measured again after sizeLife for each partition that the node leads, or after maxSizeLife.
const sizeLife, maxSizeLife = 5 * time.Millisecond, 10 * time.Second

// topicStatus is one topic's part of a cluster.NodeStatus. It is immutable, so statuses share its maps.
type topicStatus struct {
	leads   map[int32]uint64
	bytes   map[int32]int64
	growth  map[int32]int64
	lagging map[int32][]int32
	moving  []int32
	newest  int64 // revision of its assignments

	version uint64 // see peers.Leaders.LedVersion
	expires time.Time
}

// topicStatuses saves a change of one topic the visit to the partitions of all others.
type topicStatuses struct {
	mu          sync.Mutex
	assignments cluster.AssignmentMap
	byName      map[string]topicStatus
}

// Status returns the node's status for etcd, compared with the placements in a view. newest is the
// highest revision among the keys of what the node leads. The caller must not change the status's maps.
func (rep *Reporter) Status(v *cluster.View) (s cluster.NodeStatus, newest int64) {
	s = cluster.NodeStatus{Node: rep.Self, Assignments: v.Revision}
	s.Shards, newest = rep.shardStatuses(v)
	s.Freed, s.Stateless = rep.Replicas.removedButAssigned(v), rep.Replicas.statelessStatus(v)
	s.Paused = rep.Replicas.paused()

	known := &rep.topics
	known.mu.Lock()
	defer known.mu.Unlock()
	for tp := range v.Assignments.ChangedSince(known.assignments) {
		delete(known.byName, tp.Topic)
	}
	now, current := time.Now(), make(map[string]topicStatus, len(known.byName))
	life := min(sizeLife*time.Duration(rep.Leaders.Count()), maxSizeLife)
	for name, topic := range v.Topics.All() {
		t, version := known.byName[name], rep.Leaders.LedVersion(topic.ID)
		if version == 0 {
			continue
		}
		old, changed := t, t.version != version || len(t.moving) > 0
		if changed {
			t = rep.topicStatus(v, name, topic.ID)
			t.leads, t.version = keepEqual(old.leads, t.leads), version
		}
		if changed || !now.Before(t.expires) {
			bytes, growth := rep.sizes(topic.ID, t.leads)
			t.bytes = keepEqual(old.bytes, bytes)
			t.growth = keepEqual(old.growth, growth)
			t.expires = now.Add(life)
		}
		current[name], newest = t, max(newest, t.newest)
		putIf(t.leads != nil, &s.Leads, name, t.leads)
		putIf(t.bytes != nil, &s.Bytes, name, t.bytes)
		putIf(t.growth != nil, &s.Growth, name, t.growth)
		putIf(t.lagging != nil, &s.Lagging, name, t.lagging)
		putIf(t.moving != nil, &s.Moving, name, t.moving)
	}
	known.assignments, known.byName = v.Assignments, current
	return s, newest
}

func (rep *Reporter) topicStatus(v *cluster.View, name, topicID string) (t topicStatus) {
	for index, l := range rep.Leaders.LedOf(topicID) {
		put(&t.leads, index, l.Term)
		p, here := rep.Replicas.Get(peers.PartitionID{TopicID: topicID, Index: index})
		a, ok := v.Assignments.Lookup(cluster.TopicPartition{Topic: name, Partition: index})
		if !ok || a.TopicID != topicID {
			continue
		}
		t.newest = max(t.newest, a.ModRevision)
		// A replica can lead before it is registered. It counts as moving until then.
		if !here || a.Compare(p.Machine().Reached()) > 0 {
			t.moving = append(t.moving, index)
		}
		nodes := lagging(a.Placement, l)
		putIf(nodes != nil, &t.lagging, index, nodes)
	}
	slices.Sort(t.moving)
	return t
}

func (rep *Reporter) sizes(topicID string, leads map[int32]uint64) (bytes, growth map[int32]int64) {
	for index := range leads {
		p, here := rep.Replicas.Get(peers.PartitionID{TopicID: topicID, Index: index})
		if !here {
			continue
		}
		size, grows := p.Forecast()
		put(&bytes, index, cluster.Round(size))
		putIf(grows != diskspace.AssumedGrowth(size), &growth, index, max(cluster.Round(grows), 1))
	}
	return bytes, growth
}

func lagging(p cluster.Placement, l peers.Leader) (nodes []int32) {
	for _, r := range p.Replicas {
		if !slices.Contains(l.InSync, r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// shardStatuses returns the status of the shards that this node leads, and the newest revision of
// their keys.
func (rep *Reporter) shardStatuses(v *cluster.View) (all map[int32]cluster.ShardStatus, newest int64) {
	for number, l := range rep.Leaders.LedShards() {
		g, ok := v.Shards[number]
		if !ok {
			continue
		}
		s := cluster.ShardStatus{Term: l.Term, Moving: true, Lagging: lagging(g.Placement, l)}
		if o, here := rep.Replicas.Find(g.ID); here {
			shard := o.Machine.(*partition.Shard)
			s.Partitions, s.Moving = len(shard.Partitions()), g.Compare(o.Reached()) > 0
			s.ManifestBytes, s.Hot, s.Busy = shard.ManifestBytes()>>20<<20, shard.Hot(), shard.Busy()
			s.Overloaded = rep.gainsFromSplit(shard)
			s.Stopped = o.Group().Stopped() != nil
		}
		if all == nil {
			all = make(map[int32]cluster.ShardStatus)
		}
		all[number], newest = s, max(newest, g.ModRevision)
	}
	return all, newest
}

// keepEqual prefers the old of two equal maps, because comparing a map with itself is quick.
func keepEqual[V comparable](old, now map[int32]V) map[int32]V {
	if maps.Equal(old, now) {
		return old
	}
	return now
}

func put[K comparable, V any](m *map[K]V, key K, v V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = v
}

func putIf[K comparable, V any](wanted bool, m *map[K]V, key K, v V) {
	if wanted {
		put(m, key, v)
	}
}

package controller

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// index keeps the partitions from one plan to the next, so that a plan visits only those of open topics.
// A topic is open if it has changed since the last plan, or was not at rest then. In a new index all are.
type index struct {
	view   cluster.View // the last one; only its topics and assignments are read
	topics map[string][]*partition
	shards map[int32]*shardIndex // 0 lists the partitions that are in no shard
	sizes  map[int32]sizes       // the last that each node has reported
	growth map[int32]sizes       // likewise
	open   map[string]bool

	provisional map[string]bool // the topics with Topic.Provisional

	divisible  map[string]*topicIndex // the topics with several partitions
	members    string                 // the nodes that topics are spread over
	membership int                    // counts the changes of members
}

// sizes are bytes by topic and partition.
type sizes = map[string]map[int32]int64

// shardIndex lists the partitions whose assignments name a shard. The shard's key may be missing.
type shardIndex struct {
	group      raftGroup    // each plan resets it; without replicas if the key is missing
	partitions []*partition // sorted by topic and index
	sizedBy    int32        // the node that has reported bytes and each partition.bytes; 0: they are outdated
	bytes      int64
	growths    growths
}

func newIndex() *index {
	return &index{
		topics: map[string][]*partition{}, shards: map[int32]*shardIndex{}, sizes: map[int32]sizes{}, growth: map[int32]sizes{},
		open: map[string]bool{}, provisional: map[string]bool{}, divisible: map[string]*topicIndex{},
	}
}

// follow updates the index to a view, and returns the open topics, sorted.
func (x *index) follow(v *cluster.View) (open []string) {
	strays := x.openChanged(v)
	x.view.Topics, x.view.Assignments = v.Topics, v.Assignments
	open = slices.Sorted(maps.Keys(x.open))
	for _, name := range open {
		x.relist(name, strays[name])
		if v.Topics.Get(name).Provisional {
			x.provisional[name] = true
		} else {
			delete(x.provisional, name)
		}
	}
	for number, s := range x.shards {
		if _, exists := v.Shards[number]; !exists && len(s.partitions) == 0 {
			delete(x.shards, number)
		}
	}
	for number := range v.Shards {
		x.shard(number)
	}
	for node, status := range v.Status {
		x.outdateSizes(status.Bytes, x.sizes[node])
		x.outdateSizes(x.sizes[node], status.Bytes)
		x.sizes[node] = status.Bytes
		x.outdateSizes(status.Growth, x.growth[node])
		x.outdateSizes(x.growth[node], status.Growth)
		x.growth[node] = status.Growth
	}
	return open
}

// openChanged opens the topics whose key, tombstone, assignments or shards' placements have changed. It returns
// the changed assignments that lie beyond the end of their topic.
func (x *index) openChanged(v *cluster.View) (strays map[string][]int32) {
	for name := range v.Topics.ChangedSince(x.view.Topics) {
		x.open[name] = true
	}
	strays = map[string][]int32{}
	for tp := range v.Assignments.ChangedSince(x.view.Assignments) {
		if x.open[tp.Topic] = true; tp.Partition >= v.Topics.Get(tp.Topic).Partitions {
			strays[tp.Topic] = append(strays[tp.Topic], tp.Partition)
		}
	}
	for id := range v.Deleted {
		if name, _, exists := v.TopicByID(id); exists {
			x.open[name] = true
		}
	}
	for number, s := range x.shards {
		if !reflect.DeepEqual(withoutRevision(s.group.Placement), withoutRevision(v.Shards[number].Placement)) {
			for _, p := range s.partitions {
				x.open[p.tp.Topic] = true
			}
		}
	}
	return strays
}

func withoutRevision(p cluster.Placement) cluster.Placement {
	p.ModRevision, p.Fence = 0, 0
	return p
}

func (x *index) shard(number int32) *shardIndex {
	if x.shards[number] == nil {
		x.shards[number] = new(shardIndex)
	}
	return x.shards[number]
}

// relist reads a topic's partitions again, and replaces them in the lists of their shards.
func (x *index) relist(name string, strays []int32) {
	count, byShard := x.view.Topics.Get(name).Partitions, map[int32][]*partition{}
	for _, p := range x.topics[name] {
		if byShard[p.listedIn] = nil; p.tp.Partition >= count {
			strays = append(strays, p.tp.Partition)
		}
	}
	slices.Sort(strays)
	values := make([]partition, count, int(count)+len(strays))
	for i := range count {
		tp := cluster.TopicPartition{Topic: name, Partition: i}
		values[i] = partition{tp: tp, Assignment: x.view.Assignments.Get(tp)}
	}
	for _, i := range slices.Compact(strays) {
		tp := cluster.TopicPartition{Topic: name, Partition: i}
		if a, ok := x.view.Assignments.Lookup(tp); ok {
			values = append(values, partition{tp: tp, Assignment: a, stray: true})
		}
	}
	all := make([]*partition, len(values))
	for i := range values {
		p := &values[i]
		all[i], p.listedIn, byShard[p.Shard] = p, p.Shard, append(byShard[p.Shard], p)
	}
	if x.topics[name] = all; len(all) == 0 {
		delete(x.topics, name)
	}
	x.relistDivisible(name, all)
	byTopic := func(p *partition, topic string) int { return cmp.Compare(p.tp.Topic, topic) }
	for number, partitions := range byShard {
		s := x.shard(number)
		from, _ := slices.BinarySearchFunc(s.partitions, name, byTopic)
		to, _ := slices.BinarySearchFunc(s.partitions, name+"\x00", byTopic)
		s.partitions, s.sizedBy = slices.Replace(s.partitions, from, to, partitions...), 0
	}
}

// relistDivisible forgets how a topic was spread.
func (x *index) relistDivisible(name string, partitions []*partition) {
	if len(partitions) < 2 {
		delete(x.divisible, name)
		return
	}
	t := &topicIndex{name: name, partitions: partitions}
	for _, p := range partitions {
		p.topic = t
	}
	x.divisible[name] = t
}

// outdateSizes marks the shards with a partition that has one size in these, and another or none in those.
func (x *index) outdateSizes(these, those sizes) {
	if sameMap(these, those) {
		return
	}
	for topic, bytes := range these {
		other := those[topic]
		if sameMap(bytes, other) {
			continue
		}
		for i, size := range bytes {
			if p := x.find(cluster.TopicPartition{Topic: topic, Partition: i}); p != nil && size != other[i] {
				x.shards[p.listedIn].sizedBy = 0
			}
		}
	}
}

// sameMap compares immutable maps in constant time. It may miss that copies are equal.
func sameMap[K comparable, V any](a, b map[K]V) bool {
	return reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
}

// find returns a partition, or nil.
func (x *index) find(tp cluster.TopicPartition) *partition {
	return search(x.topics[tp.Topic], tp.Partition, func(p *partition) int32 { return p.tp.Partition })
}

// atRest reports whether no planner has work with a topic's partitions until one of the things changes that
// openChanged looks at: all are placed, have their shard's placement, and fit the replication factor.
func (w *world) atRest(name string) bool {
	topic := w.view.Topics.Get(name)
	fewest, most := cluster.MaxReplicas, 0
	for _, p := range w.index.topics[name] {
		if p.stray || p.TopicID != topic.ID || len(p.Replicas) == 0 || w.isDeleted(p) || p.group == nil || !p.SameAs(p.group.Placement) {
			return false
		}
		fewest, most = min(fewest, len(p.Replicas)), max(most, len(p.Replicas))
	}
	return most == 0 || fewest <= int(topic.ReplicationFactor) && int(topic.ReplicationFactor) <= most
}

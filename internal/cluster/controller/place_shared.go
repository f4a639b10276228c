package controller

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/featurelevel"
)

// A shard with so many partitions or bytes gets no more.
const (
	maxMembers    = 1024
	maxShardBytes = 32 << 30
)

// sharing places new partitions in shards.
type sharing struct {
	*world
	open    map[*node][]*openShard // by preferred leader
	ofTopic map[*node]int          // partitions of topic that prefer a node
	topic   string
	changed []*openShard
	joins   []join
}

// openShard is one that may get partitions. A new one has no number yet.
type openShard struct {
	*part
	joined uint32
}

func (o *openShard) size() int { return len(o.members) + int(o.joined) }

// join is a partition that goes into a shard.
type join struct {
	tp    cluster.TopicPartition
	topic cluster.Topic
	shard *openShard
	slot  uint32
}

// sharesGroups says whether a topic's new partitions go into shards.
func (w *world) sharesGroups(name string, t cluster.Topic) bool {
	return w.facts.ShardsPerNode > 0 && w.view.Level.Level >= featurelevel.Shards && w.ids.next < math.MaxInt32/2 &&
		t.ReplicationFactor >= 3 && len(t.Replicas) == 0 && !strings.HasPrefix(name, "__") &&
		!strings.EqualFold(strings.TrimSpace(t.Config["raftsman.shared"]), "false")
}

func newSharing(w *world) *sharing {
	s := &sharing{world: w, open: map[*node][]*openShard{}}
	for i := range w.shards() {
		p := &w.shards()[i]
		_, dead := w.view.Deleted[p.a.TopicID]
		if !dead && !p.pinned && !p.inSplit && len(p.hot) == 0 && p.manifestBytes < maxManifestBytes && !w.view.IsBroken(p.tp) && p.bytes < maxShardBytes && p.a.NextSlot < math.MaxInt32 {
			s.open[p.nodes[0]] = append(s.open[p.nodes[0]], &openShard{part: p})
		}
	}
	return s
}

// place puts a partition into the emptiest shard of the node that leads the fewest of its topic.
// It returns false if that has to wait.
func (s *sharing) place(tp cluster.TopicPartition, topic cluster.Topic, others []standIn) bool {
	s.count(tp.Topic)
	leader := slices.MinFunc(s.takers, func(a, b *node) int {
		return cmp.Or(cmp.Compare(s.ofTopic[a], s.ofTopic[b]), cmp.Compare(a.leads, b.leads))
	})
	var best *openShard
	usable := 0
	for _, o := range s.open[leader] {
		if s.usable(o, int(topic.ReplicationFactor), others) {
			if usable++; best == nil || o.size() < best.size() {
				best = o
			}
		}
	}
	if best == nil || best.size() > 0 && usable < s.facts.ShardsPerNode {
		best = cmp.Or(s.create(leader, int(topic.ReplicationFactor), others), best)
	}
	if best == nil {
		s.blocked(cluster.TopicPartition{Topic: tp.Topic, Partition: -1}, "too many ready nodes have as many replicas as their --max-replicas allows")
		return false
	}
	if best.touched { // its key is written for another reason
		return false
	}
	if best.joined == 0 {
		s.changed = append(s.changed, best)
	}
	s.joins = append(s.joins, join{tp, topic, best, best.a.NextSlot + best.joined})
	if best.size() > 0 { // an empty shard counts as one
		for _, n := range best.nodes {
			n.replicas++
			if n.takes() {
				n.rack.replicas++
			}
		}
		leader.leads++
	}
	best.joined++
	s.ofTopic[leader]++
	return true
}

// count finds which nodes lead a topic's partitions.
func (s *sharing) count(topic string) {
	if s.topic == topic {
		return
	}
	s.topic, s.ofTopic = topic, map[*node]int{}
	span := s.topics[topic]
	for _, p := range s.parts[span.from:span.to] {
		if len(p.a.Replicas) > 0 {
			s.ofTopic[s.nodes[p.a.Replicas[0].Node]]++
		}
	}
}

// usable says whether a shard is on nodes that a new partition could be placed on.
func (s *sharing) usable(o *openShard, factor int, others []standIn) bool {
	if len(o.nodes) != factor || o.size() >= maxMembers {
		return false
	}
	for i, n := range o.nodes {
		r := o.a.Replicas[i]
		standsIn := slices.ContainsFunc(others, func(other standIn) bool { return other.id == n.id && other.incarnation == r.Incarnation })
		if !standsIn && !(n.takes() && s.live(r) && (n.holds(0) || o.size() == 0)) {
			return false
		}
	}
	return true
}

// create chooses the nodes of a new shard. It returns nil if too few have room.
func (s *sharing) create(leader *node, factor int, others []standIn) *openShard {
	if !leader.holds(0) {
		return nil
	}
	nodes, here := []*node{leader}, make([]int, s.racks)
	here[leader.rack.index]++
	for len(nodes) < factor-len(others) {
		n := s.best(nodes, here, 0)
		if n == nil {
			return nil
		}
		nodes = append(nodes, n)
		here[n.rack.index]++
	}
	a := cluster.Assignment{Epoch: s.view.Meta.Epoch, Generation: 1, NextSlot: 1}
	for _, n := range nodes {
		a.Replicas = append(a.Replicas, cluster.Replica{Node: n.id, Incarnation: n.incarnation})
		n.replicas++
		n.rack.replicas++
	}
	for _, other := range others {
		nodes, a.Replicas = append(nodes, other.node), append(a.Replicas, cluster.Replica{Node: other.id, Incarnation: other.incarnation})
	}
	leader.leads++
	o := &openShard{part: &part{a: a, nodes: nodes}}
	s.open[leader] = append(s.open[leader], o)
	return o
}

// write makes the changes: the shards' keys first, which give out the slots.
func (s *sharing) write() {
	for _, o := range s.changed {
		c := Change{Kind: cluster.Replace, Revision: o.a.ModRevision, Reason: "it gets partitions"}
		if !o.tp.IsShard() {
			for i := range o.a.Replicas {
				o.a.Replicas[i].ID = s.ids.take()
			}
			o.tp = cluster.ShardTP(int32(o.a.Replicas[0].ID))
			o.a.TopicID = cluster.ShardTopicID(o.tp.Partition)
			c = Change{Kind: cluster.Place, CounterRevision: s.ids.revision, NewIDs: len(o.a.Replicas)}
		}
		c.TP, c.Assignment = o.tp, o.a
		c.Assignment.NextSlot += o.joined
		s.changes, o.touched = append(s.changes, c), true
	}
	for _, j := range s.joins {
		a := cluster.Assignment{TopicID: j.topic.ID, Shard: j.shard.tp.Partition, Slot: j.slot}
		s.changes = append(s.changes, Change{Kind: cluster.Place, TP: j.tp, Topic: j.topic, Assignment: a.Following(j.shard.a)})
	}
}

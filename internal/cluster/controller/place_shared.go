package controller

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// A shard with so many partitions or bytes gets no more.
const (
	maxShardPartitions = 1024
	maxShardBytes      = 32 << 30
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

// openShard is a shard that may get more partitions.
type openShard struct {
	*raftGroup
	isNew  bool   // it gets its number in write
	joined uint32 // partitions that this plan adds
}

func (o *openShard) size() int { return len(o.partitions) + int(o.joined) }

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
		t.ReplicationFactor >= 3 && len(t.Replicas) == 0 && !strings.HasPrefix(name, "__") && !t.Unshared() && !config.IsRegistry(name, t.Config)
}

func newSharing(w *world) *sharing {
	s := &sharing{world: w, open: map[*node][]*openShard{}}
	for _, g := range w.shards {
		if !w.view.IsDeleted(g.ID) && !g.closed && !g.status.Stopped && !g.inSplit && len(g.status.Hot) == 0 && g.status.ManifestBytes < maxManifestBytes && !w.view.IsInvalid(g.ID) && g.bytes < maxShardBytes && g.NextSlot < math.MaxInt32 {
			s.open[g.nodes[0]] = append(s.open[g.nodes[0]], &openShard{raftGroup: g})
		}
	}
	return s
}

// place puts a partition into a shard of the node that leads the fewest of its topic and has room. It
// returns false if that has to wait.
func (s *sharing) place(tp cluster.TopicPartition, topic cluster.Topic) bool {
	s.count(tp.Topic)
	factor := int(topic.ReplicationFactor)
	ideal := s.pick(factor, nil)
	var leader *node
	var best *openShard
	for rest := slices.DeleteFunc(slices.Clone(s.order), func(n *node) bool { return !n.up }); best == nil && len(rest) > 0; {
		leader = slices.MinFunc(rest, func(a, b *node) int {
			return cmp.Or(a.stateRank()-b.stateRank(), cmp.Compare(s.ofTopic[a], s.ofTopic[b]), cmp.Compare(a.leads, b.leads))
		})
		best = s.shardOf(leader, factor, ideal)
		rest = slices.DeleteFunc(rest, func(n *node) bool { return n == leader })
	}
	if best == nil {
		s.blocked(cluster.TopicPartition{Topic: tp.Topic, Partition: -1}, tooFewNodes(factor))
		return false
	}
	if best.touched { // its key is written for another reason
		return false
	}
	if best.joined == 0 {
		s.changed = append(s.changed, best)
	}
	s.joins = append(s.joins, join{tp, topic, best, best.NextSlot + best.joined})
	if best.size() > 0 { // an empty shard counts as one
		addLoad(best.nodes, 1, 0)
	}
	best.joined++
	s.ofTopic[leader]++
	return true
}

// shardOf returns the emptiest usable shard that a node leads, or a new one, or nil if there is no room.
func (s *sharing) shardOf(leader *node, factor int, ideal []*node) (best *openShard) {
	usable := 0
	for _, o := range s.open[leader] {
		if len(o.nodes) == factor && s.usable(o, ideal) {
			if usable++; s.available(o) && (best == nil || o.size() < best.size()) {
				best = o
			}
		}
	}
	if best == nil || best.size() > 0 && usable < s.shardsPerNode(factor) {
		return cmp.Or(s.create(leader, factor, ideal), best)
	}
	return best
}

// unevenRackShards is how many shards each node needs, so that racks of different sizes can be filled evenly.
const unevenRackShards = 4

// shardsPerNode returns how many shards a node leads before new partitions share them.
func (s *sharing) shardsPerNode(factor int) int {
	if len(s.takers) > factor && slices.ContainsFunc(s.takers, func(n *node) bool { return n.rack.nodes != s.takers[0].rack.nodes }) {
		return max(unevenRackShards, s.facts.ShardsPerNode)
	}
	return s.facts.ShardsPerNode
}

// firstElectionTimeout is how long a new shard gets partitions before it has reported a leader.
const firstElectionTimeout = 15 * time.Second

// available reports whether a shard has a leader, or is too new to have one.
func (s *sharing) available(o *openShard) bool {
	return o.leader != nil || o.isNew || s.facts.Now.Sub(s.facts.Created[o.ID]) < firstElectionTimeout
}

// countRacks returns in how many racks the ready ones of these nodes are.
func (w *world) countRacks(nodes []*node) (racks int) {
	w.here = append(w.here[:0], make([]int, w.racks)...)
	for _, n := range nodes {
		if n.takes() && w.here[n.rack.index] == 0 {
			w.here[n.rack.index], racks = 1, racks+1
		}
	}
	return racks
}

// count finds which nodes lead a topic's partitions.
func (s *sharing) count(topic string) {
	if s.topic == topic {
		return
	}
	s.topic, s.ofTopic = topic, map[*node]int{}
	for _, p := range s.index.topics[topic] {
		if len(p.Replicas) > 0 {
			s.ofTopic[s.nodes[p.Replicas[0].Node]]++
		}
	}
}

// usable says whether a shard has room, and is placed as well as a new one on the ideal nodes would be.
func (s *sharing) usable(o *openShard, ideal []*node) bool {
	worse, added := 0, 1
	if o.size() == 0 && !o.isNew {
		added = 0 // an empty shard counts as one
	}
	for i, n := range o.nodes {
		if r := o.Replicas[i]; n.rank(added) == rankNever || r.Incarnation != n.incarnation || n.up && !s.live(r) {
			return false
		} else if ideal != nil {
			worse += n.rank(added) - ideal[i].rank(1)
		}
	}
	return worse <= 0 && o.size() < maxShardPartitions && 2*s.lives(o.Replicas) > len(o.nodes) && s.countRacks(o.nodes) >= s.countRacks(ideal)
}

// create chooses the nodes of a new shard. It returns nil if the shard would not be usable.
func (s *sharing) create(leader *node, factor int, ideal []*node) *openShard {
	nodes := s.pickFollowers(leader, factor)
	a := cluster.Placement{Epoch: s.view.Meta.Epoch, Generation: 1, Replicas: replicasOn(nodes)}
	o := &openShard{raftGroup: &raftGroup{RaftGroup: cluster.RaftGroup{Placement: a, NextSlot: 1}, nodes: nodes}, isNew: true}
	if !s.usable(o, ideal) {
		return nil
	}
	addLoad(nodes, 1, 0)
	s.open[leader] = append(s.open[leader], o)
	return o
}

// pickFollowers spreads the open shards evenly, because they get all future partitions.
func (s *sharing) pickFollowers(leader *node, factor int) []*node {
	for _, shards := range s.open {
		for _, o := range shards {
			for _, follower := range o.nodes[1:] {
				follower.follows++
			}
		}
	}
	nodes := s.pick(factor, nil, leader)
	for _, n := range s.order {
		n.follows = 0
	}
	return nodes
}

// write plans the changes. The shards' keys come first, because they reserve the slots.
func (s *sharing) write() {
	for _, o := range s.changed {
		c := o.change(cluster.Replace, "it gets partitions")
		if o.isNew {
			for i := range o.Replicas {
				o.Replicas[i].ID = s.ids.take()
			}
			o.ID = cluster.ShardID(int32(o.Replicas[0].ID))
			c = Change{Kind: cluster.PlaceShard, RaftGroup: o.RaftGroup, CounterRevision: s.ids.revision, NewIDs: len(o.Replicas)}
		}
		c.RaftGroup.NextSlot += o.joined
		s.changes, o.touched = append(s.changes, c), true
	}
	for _, j := range s.joins {
		a := cluster.Assignment{TopicID: j.topic.ID, Slot: j.slot}
		s.changes = append(s.changes, Change{Kind: cluster.Place, TP: j.tp, Topic: j.topic, Assignment: a.In(j.shard.RaftGroup)})
	}
}

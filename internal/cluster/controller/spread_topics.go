package controller

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"strings"
)

// topicIndex is what the index keeps of a topic with several partitions, so that a plan need not count them again.
type topicIndex struct {
	name       string
	partitions []*partition
	bytes      int64 // the sum of partition.bytes

	countedFor              int // the index.membership for which the rest is valid
	leadersOff, replicasOff int // see share.deviation
	replicasCeil            int
}

// hasRecords reports whether the topic must be spread. The partitions of the others go wherever the totals need them.
func (t *topicIndex) hasRecords() bool { return t != nil && t.bytes > 0 }

// topicShares are a topic's counts, with the changes of this plan.
type topicShares struct{ leaders, replicas *share }

// spreading knows how evenly the topics are spread. It counts only those that a plan asks for.
type spreading struct {
	*world
	topics    map[*topicIndex]topicShares
	shared    *share // the leaders of all partitions in shards
	nodeBytes int64  // on average

	wantLeads, wantReplicas []bool // by node.index
}

// spreading begins to count, if this plan has not yet. From then on, replace keeps the counts up to date.
func (w *world) spreading() *spreading {
	if w.spread != nil {
		return w.spread
	}
	s := &spreading{world: w, topics: map[*topicIndex]topicShares{}}
	var members strings.Builder
	for i, n := range w.order {
		n.index = i
		s.nodeBytes += n.bytes / int64(len(w.order))
		s.wantLeads = append(s.wantLeads, n.wantsLeads())
		s.wantReplicas = append(s.wantReplicas, n.wantsReplicas())
		fmt.Fprintln(&members, n.id, n.wantsLeads(), n.wantsReplicas())
	}
	if members.String() != w.index.members {
		w.index.members = members.String()
		w.index.membership++
	}

	s.shared = newShare(s.wantLeads)
	for _, g := range w.shards {
		s.shared.counts[g.nodes[0].index] += len(g.partitions)
	}
	s.shared.average()
	s.shared.slack = s.shared.floor * splitSlack / 100
	w.spread = s
	return s
}

// of returns a topic's counts.
func (s *spreading) of(t *topicIndex) topicShares {
	shares, counted := s.topics[t]
	if !counted {
		shares = s.countTopic(t)
		s.topics[t] = shares
	}
	return shares
}

// countTopic counts a topic as the view has it, and notes the result in the index.
func (s *spreading) countTopic(t *topicIndex) topicShares {
	leaders := newShare(s.wantLeads)
	replicas := newShare(s.wantReplicas)
	for _, p := range t.partitions {
		if p.group != nil && len(p.group.nodes) > 0 {
			leaders.counts[p.group.nodes[0].index]++
			for _, n := range p.group.nodes {
				replicas.counts[n.index]++
			}
		}
	}
	leaders.average()
	replicas.average()
	t.countedFor = s.index.membership
	t.leadersOff = leaders.deviation()
	t.replicasOff = replicas.deviation()
	t.replicasCeil = replicas.ceil
	replicas.slack = s.replicaSlack(t)
	return topicShares{leaders: leaders, replicas: replicas}
}

// replicaSlack is how many replicas of a topic a node may have too many or too few. Exact counts need more shards,
// which is worth it only if one partition is a considerable part of a node's bytes.
func (s *spreading) replicaSlack(t *topicIndex) int {
	if t.bytes/int64(len(t.partitions)) > s.nodeBytes*byteSlack/100 {
		return 0
	}
	return max(1, t.replicasCeil*byteSlack/100)
}

// uneven returns the topics with records whose leaders or replicas are not spread: the largest first, and internal
// topics last.
func (s *spreading) uneven() (topics []*topicIndex) {
	for _, t := range s.index.divisible {
		if !t.hasRecords() {
			continue
		}
		if t.countedFor != s.index.membership {
			s.countTopic(t)
		}
		if t.leadersOff > 0 || t.replicasOff > s.replicaSlack(t) {
			topics = append(topics, t)
		}
	}
	urgency := func(t *topicIndex) int64 {
		if _, internal := s.facts.Replicas[t.name]; internal {
			return 0
		}
		return t.bytes
	}
	slices.SortFunc(topics, func(a, b *topicIndex) int {
		return cmp.Or(cmp.Compare(urgency(b), urgency(a)), cmp.Compare(a.name, b.name))
	})
	return topics
}

// harm is by how much a change raises the costs of the shares. An earlier field outweighs all later ones.
type harm struct{ leaders, sharedLeaders, replicas int64 }

func (h harm) compare(o harm) int {
	return cmp.Or(cmp.Compare(h.leaders, o.leaders), cmp.Compare(h.sharedLeaders, o.sharedLeaders), cmp.Compare(h.replicas, o.replicas))
}

func (h harm) isHarmless() bool { return h.compare(harm{}) <= 0 }

// shift counts partitions on other nodes.
func (s *spreading) shift(partitions []*partition, from, to []*node) (h harm) {
	for _, p := range partitions {
		if p.Shard != 0 {
			h.sharedLeaders += s.shared.shift(from[:1], to[:1])
		}
		if p.topic == nil {
			continue
		}
		shares := s.of(p.topic)
		leaders := shares.leaders.shift(from[:1], to[:1])
		replicas := shares.replicas.shift(from, to)
		if p.topic.hasRecords() {
			h.leaders += leaders
			h.replicas += replicas
		}
	}
	return h
}

// harmOf returns the harm of giving a raft group other nodes.
func (s *spreading) harmOf(g *raftGroup, nodes []*node) harm {
	if !g.ID.IsShard() && !g.partitions[0].topic.hasRecords() {
		return harm{}
	}
	h := s.shift(g.partitions, g.nodes, nodes)
	s.shift(g.partitions, nodes, g.nodes)
	return h
}

// keepsSpread reports whether a raft group may get other nodes for the sake of the nodes' totals.
func (w *world) keepsSpread(g *raftGroup, nodes []*node) bool {
	return w.spreading().harmOf(g, nodes).isHarmless()
}

// harmless returns partitions of a shard that can get other nodes together. So can each prefix of them.
func (s *spreading) harmless(g *raftGroup, candidates []*partition, nodes []*node) (some []*partition) {
	for _, p := range sampled(candidates, (*partition).size) {
		one := []*partition{p}
		if s.shift(one, g.nodes, nodes).isHarmless() {
			some = append(some, p)
		} else {
			s.shift(one, nodes, g.nodes)
		}
	}
	s.shift(some, nodes, g.nodes)
	return some
}

func (p *partition) size() int64 { return p.bytes }

// sampled orders items so that each prefix has its share of the large and the small ones. It begins with the median.
func sampled[T any](items []T, size func(T) int64) []T {
	if len(items) < 2 {
		return items
	}
	bySize := slices.SortedStableFunc(slices.Values(items), func(a, b T) int { return cmp.Compare(size(a), size(b)) })
	width := bits.Len(uint(len(items) - 1))
	median := (len(items) - 1) / 2
	order := make([]T, 0, len(items))
	for i := range uint(1) << width {
		offset := int(bits.Reverse(i) >> (bits.UintSize - width))
		if at := (median + offset) % (1 << width); at < len(items) {
			order = append(order, bySize[at])
		}
	}
	return order
}

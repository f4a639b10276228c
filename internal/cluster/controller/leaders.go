package controller

import (
	"cmp"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// reordersPerMove bounds how many partitions get another preferred leader at a
// time, as a multiple of Options.Moves: no data moves, but clients have to
// find the new leader.
const reordersPerMove = 8

// balanceLeaders evens out how often each node is the preferred leader, by
// reordering replicas, once no replica moves any more.
func balanceLeaders(w *world) {
	room := reordersPerMove*w.facts.Moves - w.moving
	if !w.calm() || w.hasOutage() || w.budget < w.facts.Moves || room <= 0 || apart(w.takers, func(n *node) int { return n.leads }) < 2 {
		return
	}
	before := len(w.changes)
	if w.reorderShards(room); len(w.changes) > before {
		return
	}
	if w.reorder(room, false); len(w.changes) == before && len(w.facts.Replicas) > 0 {
		w.reorder(room, true)
	}
}

// reorder changes the preferred leaders of up to room raft groups with one partition each. system
// includes internal topics.
func (w *world) reorder(room int, system bool) {
	var groups []*raftGroup
	var members [][]*node
	total := 0
	for _, g := range w.groups {
		if !g.touched && !g.pinned && len(g.nodes) > 1 && g.weight() == 1 && w.whole(g) && (system || !w.ofSystem(g)) {
			groups = append(groups, g)
			total += len(g.nodes)
		}
	}
	all := make([]*node, 0, total)
	for _, g := range groups {
		from := len(all)
		all = append(all, g.nodes...)
		members = append(members, all[from:len(all):len(all)])
	}
	levelLeaders(w.takers, members, room, &spreadGuard{world: w, groups: groups, changed: map[*topicIndex]bool{}})
	for i, g := range groups {
		if members[i][0] == g.nodes[0] {
			continue
		}
		if room--; room < 0 {
			return // one step may have changed several
		}
		replicas := make([]cluster.Replica, 0, len(g.nodes))
		for _, n := range members[i] {
			replicas = append(replicas, g.Replicas[slices.Index(g.nodes, n)])
		}
		g.nodes[0].leads++ // levelLeaders has counted what replace counts again
		members[i][0].leads--
		w.replace(g, replicas, "balancing leaderships")
	}
}

// spreadGuard keeps levelLeaders from unsettling the topics. A nil guard allows everything.
type spreadGuard struct {
	*world
	groups []*raftGroup // in the order of levelLeaders
	// changed are the topics whose counts are outdated. nil stands for all partitions in shards.
	changed map[*topicIndex]bool
}

// counts returns the keys of changed that a raft group counts for.
func (k *spreadGuard) counts(g *raftGroup) (keys []*topicIndex) {
	if g.ID.IsShard() {
		keys = append(keys, nil)
	}
	if len(g.partitions) > 0 && g.partitions[0].topic.hasRecords() {
		keys = append(keys, g.partitions[0].topic)
	}
	return keys
}

func (k *spreadGuard) allows(partition int, leader *node) bool {
	if k == nil {
		return true
	}
	g := k.groups[partition]
	keys := k.counts(g)
	outdated := slices.ContainsFunc(keys, func(t *topicIndex) bool { return k.changed[t] })
	return len(keys) == 0 || !outdated && k.keepsSpread(g, ledFirst(g.nodes, leader))
}

func (k *spreadGuard) note(partition int) {
	if k == nil {
		return
	}
	for _, t := range k.counts(k.groups[partition]) {
		k.changed[t] = true
	}
}

// apart is how far the highest and the lowest of some nodes are apart.
func apart(nodes []*node, of func(*node) int) int {
	if len(nodes) == 0 {
		return 0
	}
	low, high := of(nodes[0]), of(nodes[0])
	for _, n := range nodes {
		low, high = min(low, of(n)), max(high, of(n))
	}
	return high - low
}

// levelLeaders evens out how often each node is the preferred leader, by
// choosing other leaders among the members of partitions. choose alone can
// be off by two or three, because it never reconsiders. placed holds the
// members of each partition, preferred leader first.
//
// A step moves one leadership from a node to another that is preferred at
// least twice less, along a chain of partitions: the first partition's leader
// hands to a member, which hands another partition on, and so forth. Each
// step lowers the sum of squares, so there is an end; steps bounds it.
func levelLeaders(nodes []*node, placed [][]*node, steps int, guard *spreadGuard) {
	leaders := map[*node][]int{} // partitions that a node is the preferred leader of
	for i, members := range placed {
		leaders[members[0]] = append(leaders[members[0]], i)
	}
	order := slices.Clone(nodes)
	for range steps {
		slices.SortStableFunc(order, func(a, b *node) int { return cmp.Compare(b.leads, a.leads) })
		least := 0
		if len(order) > 0 {
			least = order[len(order)-1].leads
		}
		if !slices.ContainsFunc(order, func(n *node) bool { return handDown(n, least, leaders, placed, guard) }) {
			return
		}
	}
}

// handDown moves one leadership of from to the least preferred node that can
// be reached, if that is worth it. None is preferred less often than least.
func handDown(from *node, least int, leaders map[*node][]int, placed [][]*node, guard *spreadGuard) bool {
	if from.leads-least < 2 {
		return false
	}
	type step struct {
		from      *node
		partition int
	}
	came := map[*node]step{from: {}}
	best := from
search:
	for queue := []*node{from}; len(queue) > 0; queue = queue[1:] {
		for _, p := range leaders[queue[0]] {
			for _, member := range placed[p][1:] {
				if _, seen := came[member]; seen || !member.wantsLeads() || !guard.allows(p, member) {
					continue
				}
				came[member] = step{queue[0], p}
				queue = append(queue, member)
				if member.leads < best.leads {
					best = member
				}
				if best.leads == least {
					break search
				}
			}
		}
	}
	if from.leads-best.leads < 2 {
		return false
	}
	for to := best; to != from; {
		s := came[to]
		guard.note(s.partition)
		members := placed[s.partition]
		i := slices.Index(members, to)
		members[0], members[i] = members[i], members[0]
		at := slices.Index(leaders[s.from], s.partition)
		leaders[s.from] = slices.Delete(leaders[s.from], at, at+1)
		leaders[to] = append(leaders[to], s.partition)
		s.from.leads--
		to.leads++
		to = s.from
	}
	return true
}

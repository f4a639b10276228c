package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// enlarge raises internal topics to their minimum replication factor once enough nodes accept
// replicas. It never lowers a factor, and leaves pinned raft groups alone.
func enlarge(w *world) {
	for _, name := range slices.Sorted(maps.Keys(w.facts.Replicas)) {
		topic, ok := w.view.Topics[name]
		if _, broken := w.view.Broken["topics/"+name]; !ok || broken || w.resizing[name] {
			continue
		}
		groups, _ := w.groupsOf(name)
		if want := w.facts.Replicas[name]; int(topic.ReplicationFactor) < want && want <= cluster.MaxReplicas {
			if len(w.takers) < want || slices.ContainsFunc(groups, func(g *raftGroup) bool { return len(g.Replicas) == 0 }) {
				continue
			}
			topic.ReplicationFactor = int16(want)
			w.changes = append(w.changes, Change{
				Kind: cluster.Enlarge, TP: cluster.TopicPartition{Topic: name, Partition: -1}, Topic: topic,
				Reason: fmt.Sprintf("%d nodes accept replicas now, and it needs %d", len(w.takers), want),
			})
		}
		for _, g := range groups {
			if !g.pinned {
				w.addReplicas(g, int(topic.ReplicationFactor))
			}
		}
	}
}

// addReplicas gives a raft group all its missing replicas at once. With an intermediate two, the loss
// of either node would stop it.
func (w *world) addReplicas(g *raftGroup, want int) {
	missing := want - len(g.nodes)
	if missing <= 0 || g.touched || !w.whole(g) || w.budget < min(missing, w.facts.Moves) || w.budget <= 0 {
		return
	}
	w.here = append(w.here[:0], make([]int, w.racks)...)
	for _, n := range g.nodes {
		w.here[n.rack.index]++
	}
	nodes, replicas := slices.Clone(g.nodes), slices.Clone(g.Replicas)
	for range missing {
		to := w.best(nodes, w.here, g.bytes)
		if to == nil {
			return
		}
		w.here[to.rack.index]++
		nodes, replicas = append(nodes, to), append(replicas, cluster.Replica{Node: to.id, Incarnation: to.incarnation})
	}
	if w.unsafe(g, replicas) != "" {
		return
	}
	for _, n := range nodes[len(g.nodes):] {
		n.replicas += g.weight()
		n.bytes += g.bytes
		n.room -= g.bytes
		n.rack.replicas += g.weight()
	}
	w.budget -= missing
	w.replace(g, replicas, fmt.Sprintf("it has %d of %d replicas", len(g.nodes), want))
}

// followSize raises a topic's replication factor once operators have given all of its
// partitions more replicas, so that new partitions get as many.
func followSize(w *world) {
	for _, name := range w.view.TopicNames() {
		topic, fewest := w.view.Topics[name], cluster.MaxReplicas
		for _, p := range w.topics[name] {
			if g := p.group; g == nil || g.touched || !g.settled() {
				fewest = 0
			} else {
				fewest = min(fewest, len(g.Replicas))
			}
			if fewest <= int(topic.ReplicationFactor) {
				break
			}
		}
		if fewest > int(topic.ReplicationFactor) && !w.resizing[name] {
			topic.ReplicationFactor = int16(fewest)
			w.changes = append(w.changes, Change{
				Kind: cluster.Enlarge, TP: cluster.TopicPartition{Topic: name, Partition: -1}, Topic: topic,
				Reason: "all its partitions have that many",
			})
		}
	}
}

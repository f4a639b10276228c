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
		topic, ok := w.view.Topics.Lookup(name)
		if _, broken := w.view.Broken["topics/"+name]; !ok || broken || w.resizing[name] {
			continue
		}
		groups, _ := w.groupsOf(name)
		if want := w.facts.Replicas[name]; int(topic.ReplicationFactor) < want && want <= cluster.MaxReplicas {
			if len(w.takers) < want || slices.ContainsFunc(groups, func(g *raftGroup) bool { return len(g.Replicas) == 0 }) {
				continue
			}
			topic.ReplicationFactor = int16(want)
			w.writeFactor(name, topic, fmt.Sprintf("%d nodes accept replicas now, and it needs %d", len(w.takers), want))
		}
		for _, g := range groups {
			if !g.pinned {
				w.addReplicas(g, int(topic.ReplicationFactor))
			}
		}
	}
}

// writeFactor plans to store a topic's ReplicationFactor and Provisional.
func (w *world) writeFactor(name string, topic cluster.Topic, reason string) {
	w.changes = append(w.changes, Change{Kind: cluster.Enlarge, TP: cluster.TopicPartition{Topic: name, Partition: -1}, Topic: topic, Reason: reason})
}

// addReplicas gives a raft group all its missing replicas at once. With an intermediate two, the loss
// of either node would stop it. It returns an obstacle that other moves will not remove, or "".
func (w *world) addReplicas(g *raftGroup, want int) (obstacle string) {
	missing := want - len(g.nodes)
	if missing <= 0 || g.touched || !w.whole(g) || w.budget < min(missing, w.facts.Moves) || w.budget <= 0 {
		return ""
	}
	w.here = append(w.here[:0], make([]int, w.racks)...)
	for _, n := range g.nodes {
		w.here[n.rack.index]++
	}
	nodes, replicas := slices.Clone(g.nodes), slices.Clone(g.Replicas)
	for range missing {
		to := w.destination(g, nodes, w.here)
		if to == nil {
			w.noteUnraised(g, nodes, want-len(nodes))
			return fmt.Sprintf("no further ready node has room for %s: add or undrain one, or check --max-replicas and the disks", g.ID)
		}
		w.here[to.rack.index]++
		nodes, replicas = append(nodes, to), append(replicas, cluster.Replica{Node: to.id, Incarnation: to.incarnation})
	}
	if why := w.unsafe(g, replicas); why != "" {
		return why
	}
	w.budget -= missing
	w.replace(g, replicas, fmt.Sprintf("it has %d of %d replicas", len(g.nodes), want))
	return ""
}

// followSize changes a topic's replication factor once operators have given all of its partitions
// more replicas, or all of them fewer, so that new partitions get as many. Only a reassignment lowers
// it: a recovery can leave fewer replicas too.
func followSize(w *world) {
	requested := map[string][]int{} // replica counts of reassignments, by topic
	for _, op := range w.view.Ops {
		begun := op.State == cluster.OpRunning || op.State == cluster.OpDone
		if op.Kind == cluster.OpMove && op.Resize && begun && op.CreateRevision > w.view.Topics.Get(op.Topic).CreateRevision {
			requested[op.Topic] = append(requested[op.Topic], len(op.Replicas))
		}
	}
	for _, name := range w.open {
		topic, exists := w.view.Topics.Lookup(name)
		switch fewest, most := w.replicaRange(name); {
		case !exists || fewest == 0 || w.resizing[name] || w.view.Broken["topics/"+name] != "":
			continue
		case fewest > int(topic.ReplicationFactor):
			topic.ReplicationFactor = int16(fewest)
		case topic.Provisional && topic.ReplicationFactor == cluster.DefaultReplicas:
			continue // its partitions are still getting their replicas
		case most < int(topic.ReplicationFactor) && most >= w.facts.Replicas[name] && slices.Contains(requested[name], most):
			topic.ReplicationFactor = int16(most)
		default:
			continue
		}
		topic.Provisional = false
		w.resizing[name] = true
		w.writeFactor(name, topic, "all its partitions have that many")
	}
}

// replicaRange returns the lowest and highest replica count of a topic's partitions, or zeros while
// one of them is changing or belongs to an earlier topic of that name.
func (w *world) replicaRange(topic string) (fewest, most int) {
	id := w.view.Topics.Get(topic).ID
	fewest = cluster.MaxReplicas
	for _, p := range w.index.topics[topic] {
		g := p.group
		if g == nil || g.touched || !g.settled() || p.TopicID != id {
			return 0, 0
		}
		fewest, most = min(fewest, len(g.Replicas)), max(most, len(g.Replicas))
	}
	return fewest, most
}

package controller

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
)

// raiseProvisional gives the topics whose replication factor nobody chose the default one, once enough nodes
// accept replicas. It leaves out two replicas on the way, for the reason that addReplicas gives.
func raiseProvisional(w *world) {
	if len(w.index.provisional) == 0 || len(w.takers) < cluster.DefaultReplicas {
		return
	}
	moves := w.movesByTopic()
	for _, name := range slices.Sorted(maps.Keys(w.index.provisional)) {
		if w.mayRaise(name, moves[name]) {
			w.raiseTopic(name, moves[name])
		}
	}
}

// raiseRecovered adds the replicas for which a recovery found no nodes.
func raiseRecovered(w *world) {
	moves := sync.OnceValue(w.movesByTopic)
	for _, g := range w.groups {
		if g.Recovered == nil || len(g.partitions) == 0 {
			continue
		}
		name := g.partitions[0].tp.Topic
		topic := w.view.Topics.Get(name)
		want := int(topic.ReplicationFactor)
		if len(g.nodes) >= want || len(w.takers) < want {
			continue
		}
		differs := func(p *partition) bool { // as while an operation takes a topic out of a shard
			return w.view.Topics.Get(p.tp.Topic).ReplicationFactor != topic.ReplicationFactor
		}
		if slices.ContainsFunc(g.partitions, differs) || wasShrunk(g, topic, moves()[name]) {
			continue
		}
		if w.mayRaise(name, moves()[name]) {
			w.addReplicas(g, want)
		}
	}
}

// mayRaise reports whether a topic's key is valid, and nobody else is changing its replicas.
func (w *world) mayRaise(name string, moves []cluster.Op) bool {
	_, broken := w.view.Broken["topics/"+name]
	moving := slices.ContainsFunc(moves, func(op cluster.Op) bool { return !op.State.Final() })
	return !broken && !moving && !w.resizing[name]
}

func (w *world) movesByTopic() map[string][]cluster.Op {
	moves := map[string][]cluster.Op{}
	for _, op := range w.view.Ops {
		if op.Kind == cluster.OpMove {
			moves[op.Topic] = append(moves[op.Topic], op)
		}
	}
	return moves
}

// raiseTopic takes the next step: it raises the factor, adds the replicas, and at last ends Topic.Provisional.
func (w *world) raiseTopic(name string, moves []cluster.Op) {
	topic := w.view.Topics.Get(name)
	groups, partitions := w.groupsOf(name)
	if slices.ContainsFunc(groups, func(g *raftGroup) bool { return len(g.Replicas) == 0 }) {
		return // place may be using the present factor
	}
	if topic.ReplicationFactor < cluster.DefaultReplicas {
		topic.ReplicationFactor = cluster.DefaultReplicas
		w.writeFactor(name, topic, fmt.Sprintf("nobody chose its replication factor, and %d nodes accept replicas now", len(w.takers)))
		return
	}
	complete := 0
	for _, g := range groups {
		if len(g.nodes) >= cluster.DefaultReplicas || wasShrunk(g, topic, moves) {
			complete += len(partitions[g])
		} else {
			w.addReplicas(g, cluster.DefaultReplicas)
		}
	}
	if complete == int(topic.Partitions) {
		topic.Provisional = false
		w.writeFactor(name, topic, "its partitions have their replicas")
	}
}

// wasShrunk reports whether an operator has taken replicas from a partition. A move that keeps their number
// chooses only the nodes.
func wasShrunk(g *raftGroup, topic cluster.Topic, moves []cluster.Op) bool {
	return len(g.partitions) == 1 && slices.ContainsFunc(moves, func(op cluster.Op) bool {
		concerns := op.TP() == g.partitions[0].tp && op.CreateRevision > topic.CreateRevision
		return concerns && op.State == cluster.OpDone && len(op.Replicas) < len(op.PreviousNodes)
	})
}

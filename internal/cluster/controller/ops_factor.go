package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// stepFactor gives all partitions of a topic the replication factor that an operator asks for.
func (o *operator) stepFactor(id string, op *cluster.Op, begun bool) {
	topic, exists := o.view.Topics.Lookup(op.Topic)
	want := int(op.ReplicationFactor)
	switch why := o.factorRefusal(op); {
	case !exists && begun:
		o.end(op, cluster.OpFailed, "the topic is gone")
		return
	case why != "" && !begun:
		o.end(op, cluster.OpRefused, why)
		return
	case op.Cancel:
		o.end(op, cluster.OpCancelled, "each partition keeps the replicas that it has now")
		return
	case o.factorAskedAgain(id, op):
		o.end(op, cluster.OpCancelled, "a later operation asks for another replication factor")
		return
	case !begun:
		o.begin(op, 0, 0)
	}
	o.resizing[op.Topic] = true
	if _, broken := o.view.Broken["topics/"+op.Topic]; broken {
		op.Reason = fmt.Sprintf("waits: the key topics/%s is invalid or missing, fix it first", op.Topic)
		return
	}
	known := topic.ReplicationFactor == op.ReplicationFactor && !topic.Provisional
	if !known {
		topic.ReplicationFactor = op.ReplicationFactor
		topic.Provisional = false
		o.writeFactor(op.Topic, topic, "an operator requested it")
	}
	op.Reason = ""
	progress := cluster.Progress{Total: int(topic.Partitions)}
	groups, partitions := o.groupsOf(op.Topic)
	for _, g := range groups {
		if g.ID.IsShard() && len(g.nodes) != want {
			g.pinned, g.pinnedWhole, g.closed = true, true, true
		}
		switch {
		case len(g.nodes) != want && len(partitions[g]) < len(g.partitions):
			if why := o.split(g, partitions[g], "their topic gets another replication factor"); why != "" {
				op.Reason = "waits: " + why
			}
		case len(g.nodes) < want:
			if why := o.addReplicas(g, want); why != "" {
				op.Reason = "waits: " + why
			}
		case len(g.nodes) > want:
			o.dropReplica(g)
		case g.settled() && g.partitionsUpToDate():
			progress.Done += len(partitions[g])
		}
	}
	if op.Progress = &progress; known && progress.Done == progress.Total {
		o.end(op, cluster.OpDone, fmt.Sprintf("the replication factor is %d", want))
	}
}

func (o *operator) factorRefusal(op *cluster.Op) string {
	topic, exists := o.view.Topics.Lookup(op.Topic)
	want := int(op.ReplicationFactor)
	switch {
	case !exists:
		return fmt.Sprintf("there is no topic %s", op.Topic)
	case want < o.facts.Replicas[op.Topic]:
		return fmt.Sprintf("%s has at least %d replicas: lower offsets.topic.replication.factor first", op.Topic, o.facts.Replicas[op.Topic])
	case want > int(topic.ReplicationFactor) && want > len(o.takers):
		return fmt.Sprintf("%d replicas need as many ready nodes, there are %d", want, len(o.takers))
	case want > int(topic.ReplicationFactor):
		if err := o.view.Capacity().Take(int(topic.Partitions), want-int(topic.ReplicationFactor)); err != nil {
			return err.Error()
		}
	}
	return ""
}

// factorAskedAgain says whether a later operation that will not be refused is about the same topic.
func (o *operator) factorAskedAgain(id string, op *cluster.Op) bool {
	return slices.ContainsFunc(o.ids[slices.Index(o.ids, id)+1:], func(later string) bool {
		other := o.ops[later]
		return other.Kind == op.Kind && other.Topic == op.Topic && other.ReplicationFactor != op.ReplicationFactor &&
			!other.State.Final() && !other.Cancel && other.Sensible() == nil && o.factorRefusal(&other) == ""
	})
}

// dropReplica removes one replica of a raft group: one that is not in sync, or else the one on the
// fullest node in the most crowded rack.
func (o *operator) dropReplica(g *raftGroup) {
	if g.touched || !g.settled() {
		return
	}
	rank := func(i int) []int {
		n, unfit, crowd, follows := g.nodes[i], 0, 0, 0
		if !o.fit(g, g.Replicas[i]) {
			unfit = 1
		}
		for _, other := range g.nodes {
			if other.rack == n.rack {
				crowd++
			}
		}
		if i > 0 {
			follows = 1
		}
		return []int{unfit, crowd, follows, n.replicas}
	}
	drop := 0
	for i := range g.nodes {
		if slices.Compare(rank(i), rank(drop)) > 0 {
			drop = i
		}
	}
	replicas := slices.Delete(slices.Clone(g.Replicas), drop, drop+1)
	if o.unsafe(g, replicas) == "" {
		o.replace(g, replicas, "an operator asked for fewer replicas")
	}
}

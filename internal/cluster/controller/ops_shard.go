package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// A move or transfer of a partition in a shard acts on the whole shard. If the shard also has
// partitions for which the same was not requested, the requested ones are first split off together.
// Cancelling one of them undoes the change of the shard, and the others start again.

// shardRequest joins the operations that have the same target for partitions of one shard.
type shardRequest struct {
	partitions []*partition // whose operations are not cancelled
	begun      *cluster.Op  // the one that has changed the shard
}

type shardRequestKey struct {
	shard  *raftGroup
	target string
}

// requestOf returns nil unless the operation moves or transfers a partition in a shard.
func (o *operator) requestOf(op *cluster.Op) *shardRequest {
	p := o.index.find(op.TP())
	if op.Kind != cluster.OpMove && op.Kind != cluster.OpTransfer || p == nil || p.Shard == 0 {
		return nil
	}
	nodes := slices.Clone(op.Replicas)
	if len(nodes) > 0 {
		slices.Sort(nodes[1:]) // the order of followers is no reason to split
	}
	key := shardRequestKey{p.group, fmt.Sprint(op.Kind, op.Node, nodes, op.Resize, op.Force)}
	if o.requests[key] == nil {
		o.requests[key] = new(shardRequest)
	}
	return o.requests[key]
}

// findRequests joins the unfinished operations into requests.
func (o *operator) findRequests() {
	o.requests = map[shardRequestKey]*shardRequest{}
	for _, id := range o.ids {
		op := o.ops[id]
		if op.State.Final() || op.Cancel || op.Sensible() != nil {
			continue
		}
		if e := o.requestOf(&op); e != nil && !slices.Contains(e.partitions, o.index.find(op.TP())) {
			e.partitions = append(e.partitions, o.index.find(op.TP()))
		}
	}
}

// stepShared is stepPartition, except that only the first operation of a request changes the shard.
// The others take over its state.
func (o *operator) stepShared(op *cluster.Op, begun bool) {
	switch e := o.requestOf(op); {
	case e == nil:
		o.stepPartition(op, begun)
	case e.begun != nil && !begun:
		op.State, op.Reason, op.Started, op.Progress, op.Generation = cluster.OpRunning, "", o.time(), e.begun.Progress, e.begun.Generation
		op.PreviousNodes = e.begun.PreviousNodes
	default:
		o.stepPartition(op, begun)
		if op.State == cluster.OpRunning && op.Generation > 0 && !op.Cancel {
			e.begun = op
		}
	}
}

// undone reports whether the shard of a running operation's partition has returned to where it was.
func (o *operator) undone(op *cluster.Op, g *raftGroup) bool {
	if op.Generation == 0 || g.Generation == op.Generation || o.requestOf(op) == nil {
		return false
	}
	if op.PreviousNodes == nil { // it began below featurelevel.Merges
		return slices.Equal(g.Replicas, g.Former)
	}
	return cluster.PlacedOn(g.Replicas, op.PreviousNodes)
}

// orderFollowers writes a move's order of followers into the assignments of its partitions in a shard.
// It returns false if that has to wait for the next plan.
func (o *operator) orderFollowers(op *cluster.Op, g *raftGroup) bool {
	if !g.ID.IsShard() {
		return true
	}
	partitions := g.partitions
	if op.Shard == 0 {
		partitions = []*partition{o.index.find(op.TP())}
	}
	want := cluster.OrderFollowers(g.Replicas, op.Replicas)
	for _, p := range partitions {
		switch {
		case p.reordered: // a transaction can write a key only once, and moves end in their order
			return false
		case slices.Equal(p.Replicas, want) || o.isDeleted(p) || o.view.IsBroken(p.tp):
		default:
			p.Replicas, p.reordered = want, true
			o.assignTo(p, g)
		}
	}
	return true
}

// isolate reports whether an operation may change the whole raft group. Otherwise it plans a split,
// and makes the operation wait.
func (o *operator) isolate(op *cluster.Op, g *raftGroup) bool {
	e := o.requestOf(op)
	if e == nil || len(e.partitions) == len(g.partitions) {
		return true
	}
	mark := len(o.changes)
	why := o.split(g, e.partitions, fmt.Sprintf("an operator asked for a %s", op.Kind))
	o.changed, o.changes = append(o.changed, o.changes[mark:]...), o.changes[:mark] // in the order of their replica ids
	if why == "" {
		why = splitting
	}
	o.wait(op, why)
	return false
}

const splitting = "its shard is being split"

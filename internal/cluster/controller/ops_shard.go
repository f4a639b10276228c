package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// A move or transfer of a partition in a shard acts on the whole shard. If the shard also has
// partitions for which the same was not requested, the requested ones are first split off together.

// shardRequest joins the operations that have the same target for partitions of one shard.
type shardRequest struct {
	partitions []*partition // whose operations are not cancelled
	begun      *cluster.Op  // the one that has changed the shard
	undone     bool         // it was cancelled in this plan
}

type shardRequestKey struct {
	shard  *raftGroup
	target string
}

// requestOf returns nil unless the operation moves or transfers a partition in a shard.
func (o *operator) requestOf(op *cluster.Op) *shardRequest {
	p := o.find(op.TP())
	if op.Kind != cluster.OpMove && op.Kind != cluster.OpTransfer || p == nil || p.Shard == 0 {
		return nil
	}
	key := shardRequestKey{p.group, fmt.Sprint(op.Kind, op.Node, op.Replicas, op.Resize, op.Force)}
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
		if e := o.requestOf(&op); e != nil && !slices.Contains(e.partitions, o.find(op.TP())) {
			e.partitions = append(e.partitions, o.find(op.TP()))
		}
	}
}

// stepShared is stepPartition, except that only the first operation of a request changes the shard.
// The others take over its state.
func (o *operator) stepShared(op *cluster.Op, begun bool) {
	switch e := o.requestOf(op); {
	case e == nil:
		o.stepPartition(op, begun)
	case e.undone:
		o.end(op, cluster.OpCancelled, "the former replicas are members again")
	case e.begun != nil && !begun:
		op.State, op.Reason, op.Started, op.Progress, op.Generation = cluster.OpRunning, "", o.time(), e.begun.Progress, e.begun.Generation
	default:
		o.stepPartition(op, begun)
		if e.undone = op.State == cluster.OpCancelled && op.Generation > 0; op.State == cluster.OpRunning && op.Generation > 0 && !op.Cancel {
			e.begun = op
		}
	}
}

// sharesRequest reports whether cancelling an operation would undo those of other partitions.
func (o *operator) sharesRequest(op *cluster.Op) bool {
	e := o.requestOf(op)
	return e != nil && len(e.partitions) > 0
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

package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// A move or transfer of a partition in a shard acts on the shard, once that has no other partitions
// than those for which the same is asked. Until then they are split off, together.

// errand is what operations with the same target ask of a shard.
type errand struct {
	members []*part     // whose operations are not cancelled
	begun   *cluster.Op // the one that has changed the shard
	undone  bool        // it was cancelled in this plan
}

type errandKey struct {
	shard  *part
	target string
}

// errandOf returns nil unless the operation is about a partition in a shard.
func (o *operator) errandOf(op *cluster.Op) *errand {
	p := o.find(op.TP())
	if op.Kind != cluster.OpMove && op.Kind != cluster.OpTransfer || p == nil || !p.member() {
		return nil
	}
	key := errandKey{o.shardOf(p), fmt.Sprint(op.Kind, op.Node, op.Replicas, op.Resize, op.Force)}
	if o.errands[key] == nil {
		o.errands[key] = new(errand)
	}
	return o.errands[key]
}

// findErrands groups the operations that have not ended.
func (o *operator) findErrands() {
	o.errands = map[errandKey]*errand{}
	for _, id := range o.ids {
		op := o.ops[id]
		if op.State.Final() || op.Cancel || op.Sensible() != nil {
			continue
		}
		if e := o.errandOf(&op); e != nil && !slices.Contains(e.members, o.find(op.TP())) {
			e.members = append(e.members, o.find(op.TP()))
		}
	}
}

// stepShared is stepPartition, where an operation may go along with an earlier one of its errand.
func (o *operator) stepShared(op *cluster.Op, begun bool) {
	switch e := o.errandOf(op); {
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

// sharesErrand says whether going back would undo what is asked for other partitions.
func (o *operator) sharesErrand(op *cluster.Op) bool {
	e := o.errandOf(op)
	return e != nil && len(e.members) > 0
}

// alone says whether an operation may change a group. If not, it waits for a split.
func (o *operator) alone(op *cluster.Op, p *part) bool {
	e := o.errandOf(op)
	if e == nil || len(e.members) == len(p.members) {
		return true
	}
	mark := len(o.changes)
	why := o.split(p, e.members, fmt.Sprintf("an operator asked for a %s", op.Kind))
	o.changed, o.changes = append(o.changed, o.changes[mark:]...), o.changes[:mark] // in the order of their replica ids
	if why == "" {
		why = splitting
	}
	o.wait(op, why)
	return false
}

const splitting = "its shard is being split"

// groupsOf returns a topic's raft groups in order, and its partitions in each.
func (w *world) groupsOf(topic string) (groups []*part, partitions map[*part][]*part) {
	partitions = map[*part][]*part{}
	for i := w.topics[topic].from; i < w.topics[topic].to; i++ {
		if g := w.groupOf(&w.parts[i]); g != nil {
			if partitions[g] == nil {
				groups = append(groups, g)
			}
			partitions[g] = append(partitions[g], &w.parts[i])
		}
	}
	return groups, partitions
}

// copied says whether the assignments of a group's partitions are up to date.
func (p *part) copied() bool {
	return !slices.ContainsFunc(p.members, func(m *part) bool { return m.a.Generation != p.a.Generation })
}

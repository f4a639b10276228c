package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// acceptRollback records the decision. The rolled-back nodes act on an operation that is done.
func (o *operator) acceptRollback(op *cluster.Op) {
	var nodes []int32
	for _, n := range o.order {
		if len(o.view.Status[n.id].RolledBack) > 0 {
			nodes = append(nodes, n.id)
		}
	}
	switch {
	case len(nodes) == 0:
		o.end(op, cluster.OpRefused, "no node is recovering from a rollback")
	case !op.Force:
		o.end(op, cluster.OpRefused, `acknowledged records may be lost (--force or "force":true accepts that)`)
	case slices.ContainsFunc(slices.Concat(o.changes, o.changed), o.rewritesSplitShard):
		o.wait(op, "a shard is being changed for another reason") // etcd refuses to write its key twice
	default:
		op.Started = o.time()
		o.seedStateless()
		o.end(op, cluster.OpDone, fmt.Sprintf("the partitions on nodes %v resume from their longest logs", nodes))
	}
}

func (w *world) rewritesSplitShard(c Change) bool {
	g := w.shard(c.RaftGroup.ID.Shard())
	return c.Kind == cluster.Replace && g != nil && g.inSplit
}

// seedStateless recovers each shard whose disks were all reverted to before its split or merge. It has no
// log to resume from, so it starts from the node with the longest earlier copies.
func (o *operator) seedStateless() {
	for _, g := range o.shards {
		note, longest, rolledBack := cluster.Recovery{Term: 1, At: *o.time()}, int64(-1), false
		all := !slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool {
			status := o.view.Status[r.Node]
			records, stateless := status.Stateless[r.ID]
			if rolledBack = rolledBack || slices.Contains(status.RolledBack, r.ID); records > longest {
				note.From, longest = r.ID, records
			}
			return !stateless
		})
		if !all || !rolledBack || g.touched && !g.inSplit {
			continue
		}
		if g.Recovered != nil {
			note.Term += g.Recovered.Term
		}
		if c, err := o.recover(g.ID, note, cluster.Node{}); err == nil { // otherwise it is deleted or invalid
			o.changed, g.touched = append(o.changed, c), true
		}
	}
}

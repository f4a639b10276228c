package controller

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/cluster"
)

// acceptRollback only records the decision. The rolled-back nodes act on an operation that
// is done.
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
	default:
		op.Started = o.time()
		o.end(op, cluster.OpDone, fmt.Sprintf("the partitions on nodes %v resume from their longest logs", nodes))
	}
}

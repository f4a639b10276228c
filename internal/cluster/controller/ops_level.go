package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
)

// raise raises the cluster's level to what all nodes know. Of several operations that
// ask for it the others wait for the view that the first leaves: etcd refuses a
// transaction that writes a key twice.
func (o *operator) raise(op *cluster.Op) {
	if slices.ContainsFunc(o.changes, func(c Change) bool { return c.Kind == cluster.Raise }) {
		return
	}
	r := o.view.Levels(op.Force)
	_, broken := o.view.Broken["level"]
	switch {
	case broken:
		o.end(op, cluster.OpRefused, "the key level is invalid, fix it first")
		return
	case r.Possible == r.Level && len(r.HeldBack) > 0:
		o.end(op, cluster.OpRefused, strings.Join(r.HeldBack, "; "))
		return
	}
	op.Started = o.time()
	if r.Possible == r.Level {
		o.end(op, cluster.OpDone, fmt.Sprintf("the cluster is already at level %d, and no node supports a higher one", r.Level))
		return
	}
	to := cluster.Level{Level: r.Possible}
	for _, n := range r.Nodes {
		if n.Level == r.Possible {
			to.Version = n.Version
		}
	}
	o.changes = append(o.changes, Change{
		Kind: cluster.Raise, Level: to, Revision: o.view.Level.ModRevision, NodesRevision: o.view.Revision,
		Reason: "an operator requested it, and all nodes support it",
	})
	result := fmt.Sprintf("the cluster is at level %d: nodes of older versions can't start any more", r.Possible)
	if note := r.TieringNote(); note != "" {
		result += "; " + note
	}
	o.end(op, cluster.OpDone, result)
}

package operator

import (
	"cmp"
	"context"
	"errors"

	"github.com/raftsman/raftsman/internal/torture"
)

// revertMajority reverts the disks of two nodes to snapshots from before some steps. The inspection
// accepts the rollback, as health suggests.
func (o *operator) revertMajority(ctx context.Context) (err error) {
	defer o.beginDisaster(ctx)()
	if err := o.await(ctx, o.findUnequalReplicas); err != nil {
		return err
	}
	nodes := shuffled(o.rnd, o.Nodes())[:2]
	var snapshots []torture.Snapshot
	for _, n := range nodes {
		if err := n.Halt(false, o.rnd); err != nil {
			return err
		}
		s, failed := n.Snapshot(o.rnd)
		if failed != nil {
			return errors.Join(failed, n.Start())
		}
		defer func() { err = errors.Join(err, s.Discard()) }()
		snapshots = append(snapshots, s)
		if err := cmp.Or(n.Start(), violates(remediesWork, o.await(ctx, o.followRemedies))); err != nil {
			return err
		}
	}
	o.someSteps(ctx)
	for i, n := range nodes {
		err = errors.Join(err, n.Halt(true, o.rnd), snapshots[i].Restore())
	}
	o.losses.disks = true
	if err = errors.Join(err, nodes[0].Start(), nodes[1].Start()); err != nil {
		return err
	}
	return o.inspect(ctx)
}

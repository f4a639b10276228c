package operator

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

const (
	maxNodes = 6
	lowLimit = 6 // --max-replicas of a small node
)

// drainNode leaves the node drained. The next inspection undrains it, as health suggests.
func (o *operator) drainNode(ctx context.Context) error {
	return o.command(ctx, "node drain %d --no-wait", pick(o.rnd, o.Nodes()).ID())
}

// addNode adds a node that may be small, and at once creates a topic.
func (o *operator) addNode(ctx context.Context) error {
	if len(o.Nodes()) >= maxNodes {
		return torture.ErrNotNow
	}
	if err := o.startNode(ctx, lowLimit*o.rnd.IntN(2)); err != nil {
		return err
	}
	_ = o.createTopic(ctx) // the inspection repeats it
	return nil
}

// startNode starts a node in an old or a new rack, and waits until it is ready.
func (o *operator) startNode(ctx context.Context, maxReplicas int) error {
	n, err := o.Add(o.randomRack(), maxReplicas)
	if err != nil {
		return err
	}
	o.limited[n.ID()] = maxReplicas > 0
	return o.awaitReady(ctx, n)
}

func (o *operator) randomRack() string { return fmt.Sprint("r", 1+o.rnd.IntN(maxNodes)) }

func (o *operator) awaitReady(ctx context.Context, n torture.Node) error {
	return o.await(ctx, func(ctx context.Context) error {
		var nodes []health.Node
		if err := o.Get(ctx, n, "/nodes", &nodes); err != nil {
			return err
		}
		if !slices.ContainsFunc(nodes, func(listed health.Node) bool { return listed.Node.Node == n.ID() && listed.State == cluster.StateReady }) {
			return fmt.Errorf("the new %s is not ready", n)
		}
		return nil
	})
}

// large returns the ids of the running nodes that have room for any replica.
func (o *operator) large() (ids []int32) {
	for _, n := range o.Nodes() {
		if !o.limited[n.ID()] {
			ids = append(ids, n.ID())
		}
	}
	return ids
}

// startReplacements adds nodes until there are enough for all replicas, plus spare ones.
func (o *operator) startReplacements(ctx context.Context, spare int) (err error) {
	for err == nil && len(o.large()) < o.factor+spare {
		err = o.startNode(ctx, 0)
	}
	return err
}

func (o *operator) decommissionNode(ctx context.Context) error {
	n := pick(o.rnd, o.Nodes())
	if err := o.startReplacements(ctx, 1); err != nil {
		return err
	}
	if err := o.command(ctx, "node decommission %d --yes", n.ID()); err != nil {
		return violates(operationsEnd, err)
	}
	defer o.Remove(n)
	return n.Halt(false, o.rnd)
}

// replaceNode loses a machine. The inspection decommissions it, as health suggests.
func (o *operator) replaceNode(ctx context.Context) error {
	lost := pick(o.rnd, o.Nodes())
	if err := o.destroy(lost); err != nil {
		return err
	}
	if err := o.startReplacements(ctx, 0); err != nil {
		return err
	}
	return o.await(ctx, func(ctx context.Context) error { // or the inspection finds a healthy cluster, and forgets the loss
		var nodes []health.Node
		if err := o.Get(ctx, o.Nodes()[0], "/nodes", &nodes); err != nil {
			return err
		}
		if slices.ContainsFunc(nodes, func(n health.Node) bool { return n.Node.Node == lost.ID() && n.Alive }) {
			return fmt.Errorf("nobody misses %s", lost)
		}
		return nil
	})
}

func (o *operator) destroy(n torture.Node) error {
	defer o.Remove(n)
	o.losses.nodes = append(o.losses.nodes, n.ID())
	return n.Halt(true, o.rnd)
}

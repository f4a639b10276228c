package raftsmantest

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/localcluster"
)

// StopNode stops a node without transferring its leaderships, so clients see it fail. Its ports
// refuse connections, and it keeps its data.
func (c *Cluster) StopNode(t testing.TB, id int) {
	t.Helper()
	check(t, c.changeNode("StopNode", id, func(_ context.Context, n *localcluster.Node) error {
		if !n.Running() {
			return errors.New("the node is already stopped")
		}
		return n.Stop()
	}))
}

// StartNode starts a stopped node and waits until it is ready. If no other node is stopped or
// disconnected, it also waits until all replicas are in sync.
func (c *Cluster) StartNode(t testing.TB, id int) {
	t.Helper()
	check(t, c.changeNode("StartNode", id, func(ctx context.Context, n *localcluster.Node) error {
		if n.Running() {
			return errors.New("the node is already running; call StopNode first")
		}
		if c.network.isDisconnected(id) {
			return errors.New("the node is disconnected; call ReconnectNode first")
		}
		if err := n.Start(ctx); err != nil {
			return err
		}
		return c.awaitInSync(ctx)
	}))
}

// DisconnectNode cuts a node off from the other nodes and from etcd. Clients still reach it, but it
// cannot commit records to replicated partitions, and loses their leadership.
func (c *Cluster) DisconnectNode(t testing.TB, id int) {
	t.Helper()
	check(t, c.changeNode("DisconnectNode", id, func(context.Context, *localcluster.Node) error {
		if len(c.local.Nodes) == 1 {
			return errors.New("there are no other nodes to cut it off from; use WithNodes(3), or StopNode")
		}
		if c.network.isDisconnected(id) {
			return errors.New("the node is already disconnected")
		}
		c.network.setDisconnected(id, true)
		return nil
	}))
}

// ReconnectNode undoes DisconnectNode. If no node is stopped or disconnected any more, it waits
// until all replicas are in sync.
func (c *Cluster) ReconnectNode(t testing.TB, id int) {
	t.Helper()
	check(t, c.changeNode("ReconnectNode", id, func(ctx context.Context, _ *localcluster.Node) error {
		if !c.network.isDisconnected(id) {
			return errors.New("the node is already connected; call DisconnectNode first")
		}
		c.network.setDisconnected(id, false)
		return c.awaitInSync(ctx)
	}))
}

func (c *Cluster) changeNode(method string, id int, change func(context.Context, *localcluster.Node) error) error {
	err := c.whileOpen(func(ctx context.Context) error {
		if id < 1 || id > len(c.local.Nodes) {
			return fmt.Errorf("there is no such node; the ids are 1 to %d", len(c.local.Nodes))
		}
		return change(ctx, c.local.Nodes[id-1])
	})
	if err != nil {
		return fmt.Errorf("%s(%d): %w", method, id, err)
	}
	return nil
}

// whileOpen calls f with the lock held and with a timeout.
func (c *Cluster) whileOpen(f func(context.Context) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return errors.New("the cluster ended with the test that started it; call Start in a parent test to share it")
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return f(ctx)
}

// available returns the ids of the nodes that run and are connected.
func (c *Cluster) available() (ids []int32) {
	for i, n := range c.local.Nodes {
		if n.Running() && !c.network.isDisconnected(i+1) {
			ids = append(ids, int32(i+1))
		}
	}
	return ids
}

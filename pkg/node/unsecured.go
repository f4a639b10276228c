package node

import (
	"context"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cluster"
)

// recheckTimeout is how long etcd has to report that security was turned off while this node was down.
const recheckTimeout = 10 * time.Second

// openUnsecured refuses a node without a certificate if the cluster enforces security, and ends
// it if it learns that later. A node that has never seen security enforced does not wait for etcd.
func (n *Node) openUnsecured(stop, ctx context.Context) error {
	wait, cancel := dial.WithTimeout(stop, recheckTimeout)
	defer cancel()
	v, err := n.store.WaitFor(wait, func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd || !v.EnforcesSecurity() })
	if err != nil {
		return unlessStopped(stop, fmt.Errorf("etcd does not respond; by the local copy of the metadata %w", cluster.ErrUnsecured))
	}
	if v.EnforcesSecurity() {
		return cluster.ErrUnsecured
	}
	n.start(ctx, part{"security", func(ctx context.Context) error {
		if _, err := n.store.WaitFor(ctx, (*cluster.View).EnforcesSecurity); err != nil {
			return err
		}
		return cluster.ErrUnsecured
	}})
	return nil
}

package registration

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// ClaimOptions say who a node is to be.
type ClaimOptions struct {
	NodeID           int32  // 0: etcd assigns one
	ClusterID        string // that etcd must hold already; empty: any, or a new one
	Cluster, DataDir string
	Endpoints        func() []string // of etcd, for messages
}

// Identify gives a new data directory its identity, for which etcd must
// answer; one that has an identity is checked against the cluster's.
func (d *Guard) Identify(ctx context.Context, want ClaimOptions) error {
	if d.Dir.Claimed {
		if meta := d.Store.View().Meta; meta != nil && meta.ClusterID != d.Dir.ID.ClusterID {
			return fmt.Errorf("data directory %s belongs to cluster %s, and etcd holds cluster %s (%q): check --cluster and --etcd-endpoints, or use an empty directory",
				want.DataDir, d.Dir.ID.ClusterID, meta.ClusterID, want.Cluster)
		}
		return nil
	}
	told := false
	for {
		err := d.awaitCluster(ctx, want)
		if err == nil {
			err = d.claim(ctx, want.NodeID)
		}
		if err == nil || ctx.Err() != nil || !errors.Is(err, cluster.ErrUnavailable) && !errors.Is(err, cluster.ErrFrozen) {
			return err
		}
		if !told {
			told = true
			d.Logger.Warn("a new node needs etcd to get its identity; waiting for it", "endpoints", want.Endpoints(), "err", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// awaitCluster keeps a node that has found a cluster from creating another one in an emptied etcd.
func (d *Guard) awaitCluster(ctx context.Context, want ClaimOptions) error {
	if want.ClusterID == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	v, err := d.Store.WaitFor(ctx, func(v *cluster.View) bool { return v.Meta != nil })
	if err != nil {
		return fmt.Errorf("%w, or does not hold cluster %s; if etcd lost its data, run: raftsman cluster restore-metadata", cluster.ErrUnavailable, want.ClusterID)
	}
	if v.Meta.ClusterID != want.ClusterID {
		return fmt.Errorf("the other nodes are in cluster %s, and etcd holds cluster %s: correct --etcd-endpoints and --etcd-prefix, and empty %s",
			want.ClusterID, v.Meta.ClusterID, want.DataDir)
	}
	return nil
}

func (d *Guard) claim(ctx context.Context, id int32) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	meta, err := d.Store.EnsureMeta(ctx)
	if err != nil {
		return err
	}
	v, err := d.Store.WaitFor(ctx, func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd })
	if err != nil {
		return fmt.Errorf("%w: %w", cluster.ErrUnavailable, err)
	}
	if d.Store.Unsecured() && !v.AdmitsNewUnsecured() {
		return cluster.ErrUnsecured
	}
	if id != 0 {
		if err := d.Store.ReserveNodeID(ctx, id); err != nil {
			return err
		}
		// Before the directory takes the id, so that it stays usable with another one.
		if other, known := v.Nodes[id]; known && !d.inPlaceOf(other) && d.answersHTTP(other, slowAnswerTimeout) {
			return d.inUse(other)
		}
	} else {
		if id, err = d.Store.AllocNodeID(ctx); err != nil {
			return err
		}
		d.Logger.Info("etcd assigned a node id", "node", id)
	}
	return d.Dir.Claim(meta.ClusterID, id)
}

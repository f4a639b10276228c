package node

import (
	"context"

	"github.com/raftsman/raftsman/internal/cluster/etcdmember"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Check returns what Serve would refuse in these settings, or New with the zero Join. Beyond Validate, it finds where
// the node would listen, and tries whether the etcd of a secured node serves anybody. It changes nothing, so
// the node may be running.
func Check(ctx context.Context, cfg Config, j Join) error {
	e, err := newEntry(ctx, cfg, j)
	if err != nil {
		return err
	}
	c := e.cfg
	record, err := etcdmember.ReadRecord(vfs.OS, c.DataDir)
	if err != nil {
		return err
	}
	findsEtcd := e.Seeds != "" || e.Via != "" || e.Discover || e.Bootstrap
	switch {
	case e.etcdGiven:
	case record != nil && !record.OwnEtcd:
		c.Etcd.Endpoints = record.Endpoints
	case record != nil || findsEtcd: // etcd is embedded, or not known yet
		return nil
	}
	if err := c.refuseAnonymousEtcd(ctx); err != nil {
		return err
	}
	return c.refuseOpenEtcd(ctx, c.Etcd.Endpoints, openEtcdTimeout)
}

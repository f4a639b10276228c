//go:build simulation

package simulation

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"

	metadata "github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/torture"
	"github.com/raftsman/raftsman/pkg/node"
)

const sourceName = "source"

// StartSource implements torture.MirrorSite. The source shares the network and etcd, under its own cluster name.
func (c *cluster) StartSource() (torture.Node, string, error) {
	other := &cluster{net: c.net, etcd: c.etcd, tune: func(cfg *node.Config) {
		cfg.Cluster, cfg.ShardsPerNode, cfg.Groups.TopicPartitions = sourceName, 1, 1
	}}
	c.source = &member{c: other, at: sourceHost, disk: vfs.NewMem()}
	return c.source, sourceHost.Addr(9092).String(), c.source.revive()
}

// RemoveSource implements torture.MirrorSite.
func (c *cluster) RemoveSource() (err error) {
	if c.source != nil && c.source.runs != nil {
		err = c.source.stop()
	}
	c.source = nil
	_, failed := c.etcd.client.Delete(context.Background(), metadata.DefaultPrefix+"/"+sourceName+"/", clientv3.WithPrefix())
	return errors.Join(err, failed)
}

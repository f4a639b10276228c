//go:build simulation

package simulation

import (
	"errors"
	"math/rand/v2"
	"os"

	"github.com/raftsman/raftsman/internal/testkit/simnet"
	"github.com/raftsman/raftsman/internal/torture"
)

// Clone implements torture.CloneSite. The clone has the same addresses, on a network of its own.
func (c *cluster) Clone(rnd *rand.Rand) (_ torture.Site, stop func() error, err error) {
	clone := &cluster{net: simnet.New(rnd.Uint64()), tune: c.tune, last: c.last, store: c.store}
	for _, m := range c.nodes {
		clone.nodes = append(clone.nodes, &member{c: clone, at: m.at, disk: m.disk.Image(rnd), walDir: m.walDir, rack: m.rack, maxReplicas: m.maxReplicas})
	}
	dir := c.etcd.server.Cfg.DataDir + "-clone"
	if clone.etcd, err = c.etcd.clone(clone.net, dir); err != nil {
		return nil, nil, err
	}
	stop = func() error { return errors.Join(clone.close(), os.RemoveAll(dir)) }
	for _, m := range clone.nodes {
		if err := m.start(); err != nil {
			return nil, nil, errors.Join(err, stop())
		}
	}
	return clone, stop, nil
}

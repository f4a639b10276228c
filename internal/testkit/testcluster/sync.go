package testcluster

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Sync returns once each running node that reaches etcd has acted on every change that etcd had at the call.
// The last change must be to one of the cluster's keys.
func (c *Cluster) Sync() {
	c.t.Helper()
	revision, err := c.etcdRevision()
	if err != nil {
		c.t.Fatalf("read etcd's revision: %v", err)
	}
	for id, m := range c.nodes {
		if m.cancel != nil {
			testwait.For(c.t, fmt.Sprintf("node %d to apply revision %d", id, revision), func() error { return m.applied(revision) })
		}
	}
}

func (c *Cluster) etcdRevision() (int64, error) {
	client, err := clientv3.New(testetcd.ClientConfig(c.Etcd.Inner()))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	resp, err := client.Get(ctx, "any key")
	if err != nil {
		return 0, err
	}
	return resp.Header.Revision, nil
}

func (m *Member) applied(revision int64) error {
	families, err := m.cfg.Registerer.(prometheus.Gatherer).Gather()
	if err != nil {
		return err
	}
	gauges := make(map[string]float64)
	for _, f := range families {
		gauges[f.GetName()] = f.Metric[0].GetGauge().GetValue()
	}
	if connected, known := gauges["raftsman_etcd_connected"]; known && connected == 0 {
		return nil
	}
	if applied := int64(gauges["raftsman_metadata_applied_revision"]); applied < revision {
		return fmt.Errorf("it has applied %d: %s", applied, m.Node.Status())
	}
	return nil
}

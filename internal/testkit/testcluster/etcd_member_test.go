package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdns"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestEtcdLeaderCutOff(t *testing.T) {
	t.Parallel()
	bad, others := testetcd.Choose(testetcd.StartCluster(t, 3), true)
	o := startOperated(t, 3, func(cfg *node.Config) {
		cfg.Etcd.Endpoints, cfg.SessionTTL = []string{bad.Endpoint(), others[0].Endpoint(), others[1].Endpoint()}, 10*time.Second
	})
	o.etcd = testetcd.Client(t, others...)
	leases := func() (ids string) {
		for _, kv := range o.list("nodes/").Kvs {
			ids += fmt.Sprintf("%x ", kv.Lease)
		}
		return ids
	}
	before := leases()
	bad.Isolate(others...)
	o.awaitFinding(t, 1, "etcd-member-failing", strings.TrimPrefix(bad.Endpoint(), "http://")+" was set aside by nodes 1, 2 and 3, because it has no leader")
	for i := range int32(9) {
		expect.That(o.refusal(i%3+1, fmt.Sprint("t", i))).Is(t, "")
	}
	bad.Rejoin(others...)
	o.awaitHealthy(t, 1)
	expect.That(leases()).Is(t, before)
}

func TestClusterWithSlowDNS(t *testing.T) {
	dns := testdns.Start(t)
	dns.Delay(5 * time.Second)
	named := func(addr, name string) string {
		dns.Set(name, "127.0.0.1")
		return strings.Replace(addr, "127.0.0.1", name, 1)
	}
	o := startOperated(t, 2, func(cfg *node.Config) {
		cfg.Etcd.Endpoints[0] = named(cfg.Etcd.Endpoints[0], "etcd.test")
		cfg.PeerAdvertise, cfg.Dial = named(cfg.PeerAddr, fmt.Sprintf("vm%d.test", cfg.NodeID)), nil
	})
	o.Etcd.Stop()
	o.Etcd.Restart(t)
	o.awaitChanges("t")
	o.awaitHealthy(t, 1)
}

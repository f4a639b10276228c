package testcluster

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestNewClusterInEmptiedEtcd: a new node creates a cluster before the old ones return, and takes
// the id of one of them. They keep serving, report it, and can be restored.
func TestNewClusterInEmptiedEtcd(t *testing.T) {
	t.Parallel()
	o := startOperated(t, 2, ShortLease)
	o.createTopic("numbers", 1)
	produceMore(t, o.Cluster, "numbers", 0, 10)
	o.stopAll()
	o.Etcd.Stop()
	o.Etcd.Wipe(t)
	o.Etcd.Restart(t)
	other := Start(t, 1, func(cfg *node.Config) { cfg.Etcd.Endpoints = []string{o.Etcd.Endpoint()} })
	produceMore(t, other, "numbers", 0, 1)

	o.StartAll()
	testwait.True(t, "node 1 to find its id taken", func() bool { return len(o.logged(1, "key is held by another lease")) > 0 })
	o.await(1, "cluster health", 3, "etcd holds the metadata of another cluster")
	produceMore(t, o.Cluster, "numbers", 10, 20)

	other.Stop(1)
	o.run(1, "cluster restore-metadata --cluster test --yes", 3, "holds another cluster")
	o.run(1, "cluster restore-metadata --cluster test --yes --force --http "+o.Member(2).Node.HTTPAddr(), 0)
	o.awaitRegistered()
	o.awaitChanges("after")
	checkNumbers(t, consume(t, o.Cluster, "numbers", 20), 20)
}

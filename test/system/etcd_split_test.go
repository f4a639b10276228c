//go:build system

package system

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestEtcdSplit tears etcd in two under load: a member is forced to go on alone while
// the other two do so as well, and the nodes speak to both. Whatever either says,
// records are written and read on and no replica is deleted; when the torn-off member
// is gone, the nodes go on with the majority, or freeze until its metadata is restored.
func TestEtcdSplit(t *testing.T) {
	t.Parallel()
	x := newTrouble(t, clusterSpec{nodes: 3, ttl: sessionTTL(t), etcdMembers: 3}.start(t))
	x.createWith("doomed", "--partitions", "2", "--replication-factor", "3")
	torn, etcdURL := x.Etcds[2], x.EtcdURL
	x.begin()

	x.mayStepAside = true // a node that hears one half can miss the changes of the other
	torn.MustKill()
	peers := torn.Args[slices.Index(torn.Args, "--listen-peer-urls")+1]
	elsewhere := fmt.Sprintf("http://127.0.0.1:%d", harness.Ports(t, 1)[0])
	for i, arg := range torn.Args {
		if arg == peers { // the others must not reach it: they would be told that they are no members
			torn.Args[i] = elsewhere
		}
	}
	torn.Args = append(torn.Args, "--force-new-cluster")
	torn.MustStart()
	halves := [][]string{etcdURL[:2], etcdURL[2:]}
	for _, half := range halves {
		x.EtcdURL = half
		waitFor(t, "an etcd at "+half[0], 30*time.Second, func() bool {
			return strings.Contains(x.tryEtcdctl("", "put", "/other/half", half[0]), "OK")
		})
	}
	for _, half := range halves {
		x.EtcdURL = half
		if got := x.etcdctl("get", "/other/half", "--print-value-only"); got != half[0]+"\n" {
			t.Fatalf("etcd is still one: %s was told of %s", half[0], got)
		}
	}
	for i := range 12 { // each half is asked for changes, and hears of others'
		x.changes(i%3+1, fmt.Sprintf("torn-%d", i))
		if i == 5 {
			out, err := x.raftsman("topic", "delete", "doomed", "--yes")
			t.Logf("delete: %v %s", err, out)
		}
	}
	x.endures(3 * x.ttl)
	for id := range x.Nodes {
		i, err := x.info(id + 1)
		t.Logf("node %d: epoch %d, frozen %q, %v", id+1, i.Epoch, i.Frozen, err)
	}

	x.EtcdURL = etcdURL[:2]
	torn.MustKill()
	x.endures(2 * x.ttl)
	if !x.each(func(i clusterInfo) bool { return i.Frozen == "" }) {
		x.restore(false, x.HTTP...) // leases expire in either half, so a frozen view may lack any node
	}
	x.mended("after")
	x.mayStepAside = false
	x.serves()
	x.finish()
	if out, err := x.raftsman("cluster", "verify", "--http", x.HTTP[0]); err != nil {
		t.Errorf("verify: %v\n%s", err, out)
	}
}

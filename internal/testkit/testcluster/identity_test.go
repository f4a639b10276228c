package testcluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// second starts another process's node, with a data directory and addresses of its
// own, and returns why it ends.
func (c *Cluster) second(t *testing.T, id int32, dir string, change ...func(*node.Config)) error {
	t.Helper()
	cfg := c.Member(id).cfg
	for _, apply := range change {
		apply(&cfg)
	}
	cfg.DataDir, cfg.Registerer = dir, prometheus.NewRegistry()
	cfg.Listeners = []node.KafkaListener{{Name: "default", Addr: "127.0.0.1:0"}}
	cfg.PeerAddr, cfg.HTTPAddr = "127.0.0.1:0", "127.0.0.1:0"
	dials := make(chan string, 1000)
	cfg.Dial = func(_ context.Context, addr string) (net.Conn, error) {
		dials <- addr
		return nil, errCut
	}
	n, err := node.New(cfg)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err = n.Run(ctx); err == nil || ctx.Err() != nil {
		t.Errorf("a second node %d was not refused: %v", id, err)
	}
	if len(dials) > 0 {
		t.Errorf("a second node %d has opened its replicas: it has dialled %s", id, <-dials)
	}
	return err
}

// copyDir copies a data directory as somebody with cp would, while it is used.
func copyDir(t *testing.T, from string) (to string) {
	t.Helper()
	to = filepath.Join(t.TempDir(), "copy")
	for range 100 {
		if err := os.CopyFS(to, os.DirFS(from)); err == nil {
			return to
		}
		if err := os.RemoveAll(to); err != nil { // a file went away meanwhile
			t.Fatal(err)
		}
	}
	t.Fatalf("%s can't be copied", from)
	return ""
}

// TestSecondProcess: while a node lives, another process with its id is refused and
// told where the first is, be its directory new or a copy of the first one's, and
// without etcd too. Its replicas are never opened; the first one does not notice,
// and nothing is lost.
func TestSecondProcess(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	m := c.metadata(t)
	c.spread(t, "twice", 3)
	all := c.writers("twice", 3, 100, 10*time.Millisecond)
	fresh(t, "before", all)
	before := m.store.View().Nodes
	for id := int32(1); id <= 3; id++ {
		// A copy relies on this when etcd is slow or away.
		testwait.True(t, "the node to have saved its address", func() bool {
			view, err := os.ReadFile(filepath.Join(c.dataDir(id), "view.json"))
			return err == nil && strings.Contains(string(view), c.Member(id).Node.PeerAddr())
		})
		for what, dir := range map[string]string{"a new directory": filepath.Join(t.TempDir(), "new"), "a copy": copyDir(t, c.dataDir(id))} {
			err := c.second(t, id, dir)
			if err == nil {
				t.Fatalf("node %d with %s: no error", id, what)
			}
			if first := c.Member(id).Node.PeerAddr(); !strings.Contains(err.Error(), "is in use by a live process at "+first) {
				t.Errorf("node %d with %s: it does not say where the first is, %s: %v", id, what, first, err)
			}
			fresh(t, "beside "+what, all)
		}
	}
	first := c.Member(1).Node.PeerAddr()
	slow := testetcd.NewSlow(t, "http://"+c.Member(1).Node.HTTPAddr())
	slow.Delay(2500*time.Millisecond, 3*time.Second)
	err := c.second(t, 1, copyDir(t, c.dataDir(1)), func(cfg *node.Config) {
		cfg.DialHTTP = func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(slow.URL(), "http://"))
		}
	})
	if err == nil || !strings.Contains(err.Error(), "is in use by a live process at "+first) {
		t.Errorf("a copy of a node that answers slowly: %v", err)
	}
	c.Etcd.Cut()
	err = c.second(t, 1, copyDir(t, c.dataDir(1)))
	if err == nil || !strings.Contains(err.Error(), "is in use by a live process at "+first) {
		t.Errorf("a copy without etcd: %v", err)
	}
	c.Etcd.Mend(t)
	fresh(t, "with etcd back", all)
	for id, n := range m.store.View().Nodes {
		if n.Incarnation != before[id].Incarnation || n.Peer != before[id].Peer {
			t.Errorf("node %d was %+v and is %+v", id, before[id], n)
		}
	}
	c.finish(t, all)
}

// TestSecondMachine: nodes serve HTTP on loopback, at the same address on each machine,
// and peers on the network. A second process with a live node's id is refused all the
// same, and takes nothing from it. A node that was killed starts again while its old
// registration is still there, at its address or at another one.
func TestSecondMachine(t *testing.T) {
	long(t)
	t.Parallel()
	const first, other, copied = "192.0.2.1:7070", "192.0.2.2:7070", "192.0.2.3:7070"
	var c *Cluster
	at := first
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if addr != first && addr != other {
			return nil, errCut
		}
		var d net.Dialer
		return d.DialContext(ctx, "tcp", c.Member(1).Node.PeerAddr()) // the machine has both
	}
	c = Start(t, 1, func(cfg *node.Config) {
		cfg.HTTPAdvertise, cfg.PeerAdvertise, cfg.Dial = "127.0.0.1:8080", at, dial
	})
	m := c.metadata(t)
	m.await("node 1", func(v *cluster.View) bool { return v.Nodes[1].Peer == first })
	lease := m.store.View().Nodes[1].Lease
	for what, second := range map[string]struct{ dir, at string }{
		"a new directory":              {filepath.Join(t.TempDir(), "new"), copied},
		"a copy":                       {copyDir(t, c.dataDir(1)), copied},
		"a copy, the settings as well": {copyDir(t, c.dataDir(1)), first},
	} {
		cfg := c.Member(1).cfg
		cfg.DataDir, cfg.Registerer = second.dir, prometheus.NewRegistry()
		cfg.Listeners = []node.KafkaListener{{Name: "default", Addr: "127.0.0.1:0"}}
		cfg.PeerAddr, cfg.HTTPAddr, cfg.PeerAdvertise = "127.0.0.1:0", "127.0.0.1:0", second.at
		n, err := node.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if err := n.Run(ctx); err == nil || !strings.Contains(err.Error(), "is in use by a live process at "+first) {
			t.Errorf("a second node 1 with %s: %v", what, err)
		}
		cancel()
	}
	if now := m.store.View().Nodes[1]; now.Lease != lease || now.Peer != first {
		t.Errorf("node 1 was registered with lease %x, and is now %+v", lease, now)
	}
	for _, at = range []string{first, other} {
		c.Etcd.Cut()
		c.Stop(1)
		c.Etcd.Mend(t)
		c.Restart(1)
		m.await("node 1 at "+at, func(v *cluster.View) bool { return v.Nodes[1].Peer == at })
	}
}

// TestOtherAddresses restarts nodes at other addresses, one by one and then all at
// once: they find each other, clients that know one of them find the others, and
// nothing is lost.
func TestOtherAddresses(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	m := c.metadata(t)
	c.spread(t, "moved", 3)
	all := c.writers("moved", 3, 100, 10*time.Millisecond)
	fresh(t, "before", all)
	incarnations := make(map[int32]string)
	for id, n := range m.store.View().Nodes {
		incarnations[id] = n.Incarnation
	}
	relocate := func(ids ...int32) {
		old := make(map[int32]string)
		for _, id := range ids {
			old[id] = c.Member(id).Node.PeerAddr()
			c.Stop(id)
		}
		for _, id := range ids {
			c.Peer[id-1], c.HTTP[id-1] = "127.0.0.1:0", "127.0.0.1:0"
			if len(ids) == 1 {
				c.Kafka[id-1] = "127.0.0.1:0" // clients know two others
			}
			c.launch(id)
		}
		for _, id := range ids {
			c.waitReady(id)
			m.await("the new address", func(v *cluster.View) bool {
				n, up := v.Nodes[id]
				return up && n.Peer == c.Member(id).Node.PeerAddr() && n.Peer != old[id]
			})
			// A client whose leaders stay has no reason to look, and would lose all its addresses.
			for _, w := range all {
				testwait.True(t, "each client to learn the new address", func() bool {
					resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), w.client)
					return err == nil && slices.ContainsFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool {
						return fmt.Sprint(b.Host, ":", b.Port) == c.Member(id).Node.KafkaAddr()
					})
				})
			}
		}
		fresh(t, "at other addresses", all)
	}
	relocate(1)
	relocate(2)
	relocate(3)
	relocate(1, 2, 3)
	for id, n := range m.store.View().Nodes {
		if n.Incarnation != incarnations[id] {
			t.Errorf("node %d has incarnation %s, had %s", id, n.Incarnation, incarnations[id])
		}
	}
	c.finish(t, all)
}

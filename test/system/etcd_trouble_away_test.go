//go:build system

package system

import (
	"context"
	"crypto/rand"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestEtcdWithoutLeader stops two of three members, first so that they still
// accept connections, then for good.
func TestEtcdWithoutLeader(t *testing.T) {
	t.Parallel()
	x := newTrouble(t, clusterSpec{nodes: 3, ttl: sessionTTL(t), etcdMembers: 3}.start(t))
	for _, how := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		x.begin()
		for _, p := range x.Etcds[:2] {
			p.MustSignal(how)
		}
		x.hasLogged("etcd is unreachable")
		x.endures(4 * x.ttl)
		x.changes(1, "meanwhile-"+how.String()[:4])
		x.changes(2, "meanwhile-"+how.String()[:4])
		for _, p := range x.Etcds[:2] {
			if how == syscall.SIGSTOP {
				p.MustSignal(syscall.SIGCONT)
			} else {
				<-p.Done()
				p.MustStart()
			}
		}
		waitFor(t, "a controller", 60*time.Second, func() bool { return x.winnerOrNone() > 0 })
		x.hasLogged("etcd is back")
		x.mended("after-" + how.String()[:4])
		x.quiet(8)
	}
	x.finish()
}

// TestEtcdOutOfSpace fills etcd's quota with a foreign key, and then does what
// etcd's manual says.
func TestEtcdOutOfSpace(t *testing.T) {
	t.Parallel()
	x := newTrouble(t, clusterSpec{nodes: 3, ttl: sessionTTL(t), etcdFlags: []string{"--quota-backend-bytes", "8388608"}}.start(t))
	junk := make([]byte, 1<<20)
	if _, err := rand.Read(junk); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "etcd to be full", 60*time.Second, func() bool {
		return strings.Contains(x.tryEtcdctl(string(junk), "put", "/foreign"), "database space exceeded")
	})
	x.begin()
	x.endures(3 * x.ttl)
	x.changes(1, "meanwhile")
	// Nodes that lose their lease now can't take another one.
	x.revokeLease(2)
	x.endures(2 * x.ttl)
	x.changes(2, "meanwhile")
	x.Node(3).MustKill() // and one that starts does not either
	x.Restart(3)
	x.endures(2 * x.ttl)

	x.etcdctl("del", "/foreign")
	revision := ""
	for line := range strings.SplitSeq(x.etcdctl("get", "/raftsman/default/meta", "-w", "fields"), "\n") {
		if rest, ok := strings.CutPrefix(line, `"Revision" : `); ok {
			revision = rest
		}
	}
	x.etcdctl("compact", revision)
	x.etcdctl("defrag")
	x.etcdctl("alarm", "disarm")
	x.mended("after")
	waitFor(t, "all nodes to be registered", 60*time.Second, func() bool {
		return strings.Count(x.etcdctl("get", "--prefix", "--keys-only", "/raftsman/default/nodes/"), "/nodes/") == 3
	})
	x.marks[2] = 0
	x.quiet(8)
	x.finish()
}

// tryEtcdctl runs etcdctl and returns what it says, also when it fails.
func (c *cluster) tryEtcdctl(stdin string, args ...string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	cmd := c.etcdctlCommand(ctx, args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, _ := cmd.CombinedOutput() // what went wrong is in there
	return string(out)
}

//go:build system

package system

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestLeases revokes leases by hand, one and all at once, and deletes the winner's
// key: nodes register again, another one or the same wins, nothing is moved and
// no leadership is lost.
func TestLeases(t *testing.T) {
	t.Parallel()
	x := newTrouble(t, startCluster(t, 3, 10*time.Second))
	unmoved := func(before string) {
		t.Helper()
		x.serves()
		if after := x.placement(); after != before {
			t.Errorf("something was moved, or another leads:\n%s\nwas\n%s", after, before)
		}
	}
	registered := func() {
		t.Helper()
		waitFor(t, "all nodes to be registered, and to stand for election", 30*time.Second, func() bool {
			return strings.Count(x.etcdctl("get", "--prefix", "--keys-only", "/raftsman/default/nodes/"), "/nodes/") == 3 &&
				strings.Count(x.etcdctl("get", "--prefix", "--keys-only", "/raftsman/default/leader/"), "/leader/") == 3
		})
	}
	registered()
	before := x.placement()

	winner := x.winner()
	other := winner%3 + 1
	for _, node := range []int{other, winner} { // neither is noticed
		old := x.revokeLease(node)
		waitFor(t, "another lease", 30*time.Second, func() bool { now := x.lease(node); return now != "" && now != old })
		registered()
		unmoved(before)
	}
	if again := x.winner(); again == winner {
		t.Errorf("node %d still wins after its lease was revoked", again)
	}

	for _, l := range strings.Fields(x.etcdctl("lease", "list"))[1:] {
		if len(l) == 16 {
			if out := x.tryEtcdctl("", "lease", "revoke", l); !strings.Contains(out, "revoked") && !strings.Contains(out, "lease not found") {
				t.Error(out)
			}
		}
	}
	waitFor(t, "a controller", 30*time.Second, func() bool { return x.winnerOrNone() > 0 })
	registered()
	unmoved(before)

	winner = x.winner()
	key := strings.Fields(x.etcdctl("get", "--prefix", "--keys-only", "--sort-by", "CREATE", "--order", "ASCEND", "--limit", "1", "/raftsman/default/leader/"))[0]
	created := x.etcdctl("get", key, "-w", "fields")
	x.etcdctl("del", key)
	waitFor(t, "another winner's key", 30*time.Second, func() bool {
		first := strings.Fields(x.etcdctl("get", "--prefix", "--keys-only", "--sort-by", "CREATE", "--order", "ASCEND", "--limit", "1", "/raftsman/default/leader/"))
		return len(first) > 0 && x.etcdctl("get", first[0], "-w", "fields") != created
	})
	t.Logf("node %d won; its key was deleted, and node %d wins", winner, x.winner())
	registered()
	unmoved(before)
	x.mended("after")
	x.quiet(6)
	x.finish()
}

// lease is that under which a node is registered, in hex, or "".
func (c *cluster) lease(node int) string {
	c.t.Helper()
	fields := c.etcdctl("get", fmt.Sprintf("/raftsman/default/nodes/%d", node), "-w", "fields")
	_, rest, ok := strings.Cut(fields, `"Lease" : `)
	if !ok {
		return ""
	}
	var id int64
	if _, err := fmt.Sscan(rest, &id); err != nil {
		c.t.Fatalf("no lease in\n%s", fields)
	}
	return fmt.Sprintf("%016x", id)
}

// revokeLease revokes the one that a node has: by the time that it is asked for, the node
// may have another.
func (c *cluster) revokeLease(node int) (revoked string) {
	c.t.Helper()
	waitFor(c.t, "a lease to revoke", 30*time.Second, func() bool {
		revoked = c.lease(node)
		return revoked != "" && strings.Contains(c.tryEtcdctl("", "lease", "revoke", revoked), "revoked")
	})
	return revoked
}

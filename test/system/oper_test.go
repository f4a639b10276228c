//go:build system

package system

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// operator runs a command of the binary against all nodes and returns what it
// printed and its exit code.
func (c *cluster) operator(args ...string) (out string, code int) {
	c.t.Helper()
	out, err := c.raftsman(append(args, "--http", strings.Join(c.HTTP, ","))...)
	var exit *exec.ExitError
	switch {
	case err == nil:
		return out, 0
	case errors.As(err, &exit):
		return out, exit.ExitCode()
	}
	c.t.Fatalf("raftsman %v: %v", args, err)
	return "", 0
}

// healthy waits until the cluster's health is as wanted, and returns the screen.
func (c *cluster) healthy(want int, texts ...string) string {
	c.t.Helper()
	var out string
	waitFor(c.t, fmt.Sprintf("cluster health to exit with %d and say %q", want, texts), time.Minute, func() bool {
		var code int
		out, code = c.operator("cluster", "health")
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return false
			}
		}
		return code == want
	})
	return out
}

// TestOperator is an operator's day: what is wrong is named with what to do, and
// exit codes say it to scripts.
func TestOperator(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 5*time.Second)
	c.create("orders", 6)
	waitFor(t, "the new replicas to be in sync", time.Minute, func() bool { return c.threeInSync("orders", 6) })
	t.Log(c.healthy(0, "cluster default is healthy", "3 nodes answer, 1 topic, 6 partitions"))
	if out, code := c.operator("cluster", "status"); code != 0 || !strings.Contains(out, "healthy") || !strings.Contains(out, "rebalancing  on") {
		t.Errorf("cluster status: exit code %d\n%s", code, out)
	}

	// A node is lost: everything is served, and the screen says what to do.
	c.Node(3).MustKill()
	t.Log(c.healthy(1, "node 3 is down: 6 partitions missing a replica", "start it again"))
	if out, code := c.operator("node", "list"); code != 0 || !strings.Contains(out, "away") {
		t.Errorf("node list: exit code %d\n%s", code, out)
	}
	if out, code := c.operator("partition", "list", "--problems", "--node", "3"); code != 0 || strings.Count(out, "away 3") != 6 {
		t.Errorf("partition list: exit code %d\n%s", code, out)
	}
	// Two are lost: nothing can be written.
	c.Node(2).MustKill()
	t.Log(c.healthy(3, "6 partitions without a majority", "start nodes 2 and 3 again"))
	c.Node(2).MustStart()
	c.Node(3).MustStart()
	c.healthy(0)

	// The balancer's switch, by command and by etcdctl.
	if out, code := c.operator("cluster", "rebalance", "pause"); code != 0 {
		t.Errorf("pause: exit code %d\n%s", code, out)
	}
	c.healthy(1, "rebalancing is paused")
	c.etcdctl("put", "/raftsman/default/config/rebalance", `{"paused":false}`)
	c.healthy(0)
	c.etcdctl("put", "/raftsman/default/ops/nonsense", `no JSON`)
	c.healthy(1, "1 key in etcd with an invalid value", "etcdctl get /raftsman/default/ops/nonsense")
	c.etcdctl("del", "/raftsman/default/ops/nonsense")
	c.healthy(0)

	// Without etcd data is served on, and operations are answered in time.
	for _, e := range c.Etcds {
		e.MustKill()
	}
	t.Log(c.healthy(1, "can't reach etcd"))
	if out, code := c.operator("node", "drain", "2"); code != 1 || !strings.Contains(out, "retry") {
		t.Errorf("drain without etcd: exit code %d\n%s", code, out)
	}
	for _, n := range c.Nodes {
		n.MustKill()
	}
	if out, code := c.operator("cluster", "health"); code != 5 || !strings.Contains(out, c.HTTP[0]) || !strings.Contains(out, c.HTTP[2]) {
		t.Errorf("no node answers: exit code %d\n%s", code, out)
	}
}

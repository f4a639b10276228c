//go:build system

package system

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// cluster adds the command line, etcdctl and this suite's checks to a cluster of processes.
type cluster struct {
	*harness.Processes
	t            *testing.T
	ttl          time.Duration
	etcdctlFlags []string // credentials, for an etcd that requires them

	// mayStepAside lets clients find a node's Kafka port closed.
	mayStepAside bool
}

// newCluster returns a cluster without nodes or etcd.
func newCluster(t *testing.T) *cluster { return &cluster{Processes: harness.NewProcesses(t), t: t} }

// walFileSize replaces the default of 64 MiB unless a test sets its own: a starting
// node fills three log files with zeros. The tests of dev, discovery, compose and
// systemd run with the default.
const walFileSize = "4194304"

// steadyLease outlasts the stalls of a busy machine. It is for tests that wait for no lease to expire.
const steadyLease = 30 * time.Second

// diskDir is like t.TempDir, but never in memory.
func diskDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp(diskTemp, "raftsman-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

const diskTemp = "/var/tmp"

// clusterSpec describes a cluster to start. Only nodes and ttl are required.
type clusterSpec struct {
	nodes   int
	ttl     time.Duration
	program string                // default bin/raftsman
	flags   func(id int) []string // further flags of a node

	// measured gives the cluster the real disk and all cores. Other clusters may have
	// their files in memory, and each of their processes uses one core at a time.
	measured bool

	etcdMembers  int      // default 1
	etcdScheme   string   // of the client URLs; default http
	etcdFlags    []string // further flags of each member
	etcdctlFlags []string
	etcdStarted  func(c *cluster) // called before the nodes start
}

// startCluster starts one etcd member and n nodes, and waits until all serve.
func startCluster(t *testing.T, n int, ttl time.Duration, extra ...string) *cluster {
	t.Helper()
	return startClusterWith(t, n, ttl, func(int) []string { return extra })
}

// startClusterWith gives each node flags of its own.
func startClusterWith(t *testing.T, n int, ttl time.Duration, extra func(id int) []string) *cluster {
	t.Helper()
	return clusterSpec{nodes: n, ttl: ttl, flags: extra}.start(t)
}

// start starts the cluster and waits until it has a controller and all nodes know each other.
func (spec clusterSpec) start(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	c.ttl, c.etcdctlFlags = spec.ttl, spec.etcdctlFlags
	if spec.measured {
		c.Dir, c.Env = diskDir(t), child.Environ()
	}
	c.SpawnEtcd(cmp.Or(spec.etcdMembers, 1), cmp.Or(spec.etcdScheme, "http"), spec.etcdFlags...)
	if spec.etcdStarted != nil {
		spec.etcdStarted(c)
	}
	for id := 1; id <= spec.nodes; id++ {
		flags := []string{"--session-ttl", spec.ttl.String(), "--leader-return-delay", "0", "--wal-file-size", walFileSize}
		if spec.flags != nil {
			flags = append(flags, spec.flags(id)...)
		}
		c.AddNode(cmp.Or(spec.program, harness.Binary(t, "raftsman")), c.DataDir(id), flags...)
	}
	c.StartAll()
	waitFor(t, "a controller", 30*time.Second, func() bool { return c.winner() > 0 })
	waitFor(t, "all nodes to see each other registered", 30*time.Second, func() bool {
		return c.each(func(i clusterInfo) bool { return len(i.Nodes) == spec.nodes })
	})
	return c
}

// etcdctl runs etcdctl (API 3) against the cluster's etcd.
func (c *cluster) etcdctl(args ...string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	out, err := c.etcdctlCommand(ctx, args...).Output()
	if err != nil {
		c.t.Fatalf("etcdctl %v: %v", args, err)
	}
	return string(out)
}

func (c *cluster) etcdctlCommand(ctx context.Context, args ...string) *exec.Cmd {
	c.t.Helper()
	return exec.CommandContext(ctx, harness.Binary(c.t, "etcdctl"), slices.Concat([]string{"--endpoints", strings.Join(c.EtcdURL, ",")}, c.etcdctlFlags, args)...)
}

// winner is the node whose election key was created first, 0 for none.
func (c *cluster) winner() (id int) {
	c.t.Helper()
	out := c.etcdctl("get", "--prefix", "/raftsman/default/leader/", "--sort-by", "CREATE", "--order", "ASCEND", "--limit", "1", "--print-value-only")
	if _, err := fmt.Sscanf(out, `{"node":%d`, &id); err != nil {
		return 0
	}
	return id
}

// raftsman runs the binary's command line against node 1, or the first that runs.
func (c *cluster) raftsman(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.t.Context()), 60*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, harness.Binary(c.t, "raftsman"), args...)
	cmd.Env = child.Environ("RAFTSMAN_BROKERS=" + strings.Join(c.Kafka, ","))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// create creates a topic and waits until all partitions have a leader.
func (c *cluster) create(topic string, partitions int) {
	c.t.Helper()
	if out, err := c.raftsman("topic", "create", topic, "--partitions", fmt.Sprint(partitions)); err != nil {
		c.t.Fatalf("create %s: %v\n%s", topic, err, out)
	}
	waitFor(c.t, "leaders of "+topic, 2*time.Minute, func() bool {
		out, err := c.raftsman("topic", "describe", topic, "-o", "json")
		if err != nil {
			return false
		}
		for i := range partitions {
			if leaderIn(out, i) == 0 {
				return false
			}
		}
		return true
	})
}

// leader asks the nodes that answer for a partition's leader, 0 for none.
func (c *cluster) leader(topic string, partition int) int {
	out, err := c.raftsman("topic", "describe", topic, "-o", "json")
	if err != nil {
		return 0
	}
	return leaderIn(out, partition)
}

func waitFor(t *testing.T, what string, limit time.Duration, cond func() bool) {
	t.Helper()
	testwait.Wait{Limit: limit, Costly: true}.True(t, what, cond)
}

// command runs a program with input and returns its output.
func command(t *testing.T, stdin string, name string, args ...string) []byte {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = strings.NewReader(stdin)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, errs.String())
	}
	return out.Bytes()
}

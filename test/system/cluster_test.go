//go:build system

package system

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// binary is a program that `make test-system` has built.
func binary(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", "bin", name))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%s is missing: run these tests with `make test-system`", path)
	}
	return path
}

// process is a child process whose start, signal and kill fail the test on an error.
type process struct {
	child.Process
	t *testing.T
}

// newProcess prepares a process that logs to NAME.log in dir.
func newProcess(t *testing.T, dir, name string, args ...string) *process {
	return &process{child.Process{Name: name, Args: args, Log: filepath.Join(dir, name+".log"), Env: child.Environ()}, t}
}

func (p *process) start() {
	p.t.Helper()
	if err := p.Start(); err != nil {
		p.t.Fatal(err)
	}
}

func (p *process) signal(sig syscall.Signal) {
	p.t.Helper()
	if err := p.Signal(sig); err != nil {
		p.t.Fatalf("send %v to %s: %v", sig, p.Name, err)
	}
}

// kill is Kill for a process that must still be running.
func (p *process) kill() {
	p.t.Helper()
	p.signal(syscall.SIGKILL)
	<-p.Done()
}

// panicLine matches a log message about a recovered panic, in text or JSON, and a crash.
var panicLine = regexp.MustCompile(`(?m)^(panic: |.*\bmsg(=|":)("[^"]*|\w*)panic).*`)

// cleanUp ends the process, and fails the test if it has panicked.
// With RAFTSMAN_LOGS=directory its log is kept there.
func (p *process) cleanUp() {
	p.Kill()
	if logs := p.Output(); strings.Contains(logs, "panic") && !strings.HasPrefix(p.Name, "etcd") {
		if line := panicLine.FindString(logs); line != "" {
			p.t.Errorf("%s panicked: %s", p.Name, line)
		}
	}
	if dir := os.Getenv("RAFTSMAN_LOGS"); dir != "" {
		name := filepath.Join(dir, strings.ReplaceAll(p.t.Name(), "/", "-")+"-"+p.Name+".log")
		if err := os.WriteFile(name, []byte(p.Output()), 0o644); err != nil {
			p.t.Error(err)
		}
	}
}

// cluster is etcd members and nodes, each a process.
type cluster struct {
	t       *testing.T
	dir     string
	etcds   []*process
	etcdURL []string
	nodes   []*process // node i+1
	kafka   []string
	http    []string
	ttl     time.Duration

	measured     bool     // see clusterSpec
	etcdctlFlags []string // credentials, for an etcd that requires them
}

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

func ports(t *testing.T, n int) []int {
	t.Helper()
	out, err := freeport.Find(n)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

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
	c := &cluster{t: t, dir: t.TempDir(), ttl: spec.ttl, measured: spec.measured, etcdctlFlags: spec.etcdctlFlags}
	if spec.measured {
		c.dir = diskDir(t)
	}
	t.Cleanup(func() {
		for _, p := range append(c.nodes, c.etcds...) {
			p.cleanUp()
		}
		if t.Failed() {
			for _, p := range c.nodes {
				t.Logf("%s wrote at last:\n%s", p.Name, p.Tail(6000))
			}
		}
	})
	c.spawnEtcd(spec)
	if spec.etcdStarted != nil {
		spec.etcdStarted(c)
	}
	for id := 1; id <= spec.nodes; id++ {
		c.spawnNode(spec, id)
	}
	for id := 1; id <= spec.nodes; id++ {
		c.waitReady(id)
	}
	waitFor(t, "a controller", 30*time.Second, func() bool { return c.winner() > 0 })
	waitFor(t, "all nodes to see each other registered", 30*time.Second, func() bool {
		return c.each(func(i clusterInfo) bool { return len(i.Nodes) == spec.nodes })
	})
	return c
}

func (c *cluster) spawnEtcd(spec clusterSpec) {
	c.t.Helper()
	n := cmp.Or(spec.etcdMembers, 1)
	p := ports(c.t, 2*n)
	var members []string
	for i := range n {
		members = append(members, fmt.Sprintf("e%d=http://127.0.0.1:%d", i, p[2*i]))
		c.etcdURL = append(c.etcdURL, fmt.Sprintf("%s://127.0.0.1:%d", cmp.Or(spec.etcdScheme, "http"), p[2*i+1]))
	}
	for i := range n {
		peer := fmt.Sprintf("http://127.0.0.1:%d", p[2*i])
		c.etcds = append(c.etcds, c.spawn(fmt.Sprintf("etcd-%d", i), append([]string{binary(c.t, "etcd"),
			"--name", fmt.Sprintf("e%d", i), "--data-dir", c.etcdDir(i),
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--listen-client-urls", c.etcdURL[i], "--advertise-client-urls", c.etcdURL[i],
			"--initial-cluster", strings.Join(members, ","), "--logger", "zap", "--log-level", "error"}, spec.etcdFlags...)...))
	}
}

func (c *cluster) spawnNode(spec clusterSpec, id int) {
	c.t.Helper()
	p := ports(c.t, 3)
	c.kafka = append(c.kafka, fmt.Sprintf("127.0.0.1:%d", p[0]))
	c.http = append(c.http, fmt.Sprintf("127.0.0.1:%d", p[1]))
	args := []string{cmp.Or(spec.program, binary(c.t, "raftsman")), "serve",
		"--node-id", fmt.Sprint(id), "--data-dir", filepath.Join(c.dir, fmt.Sprintf("node-%d", id)),
		"--kafka-addr", c.kafka[id-1], "--http-addr", c.http[id-1],
		"--peer-addr", fmt.Sprintf("127.0.0.1:%d", p[2]), "--session-ttl", spec.ttl.String(),
		"--leader-return-delay", "0", "--wal-file-size", walFileSize}
	if spec.flags != nil {
		args = append(args, spec.flags(id)...)
	}
	if !slices.Contains(args, "--etcd-endpoints") { // the flag adds up if it is repeated
		args = append(args, "--etcd-endpoints", strings.Join(c.etcdURL, ","))
	}
	c.nodes = append(c.nodes, c.spawn(fmt.Sprintf("node-%d", id), args...))
}

func (c *cluster) spawn(name string, args ...string) *process {
	c.t.Helper()
	p := newProcess(c.t, c.dir, name, args...)
	if !c.measured {
		p.Env = child.Environ("GOMAXPROCS=1") // several clusters share the cores
	}
	p.start()
	return p
}

func (c *cluster) node(id int) *process { return c.nodes[id-1] }

func (c *cluster) waitReady(id int) {
	c.t.Helper()
	waitFor(c.t, fmt.Sprintf("node %d to be ready", id), 30*time.Second, func() bool {
		client := http.Client{Timeout: time.Second}
		resp, err := client.Get("http://" + c.http[id-1] + "/readyz")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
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
	return exec.CommandContext(ctx, binary(c.t, "etcdctl"), slices.Concat([]string{"--endpoints", strings.Join(c.etcdURL, ",")}, c.etcdctlFlags, args)...)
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
	cmd := exec.CommandContext(ctx, binary(c.t, "raftsman"), args...)
	cmd.Env = child.Environ("RAFTSMAN_BROKERS=" + strings.Join(c.kafka, ","))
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

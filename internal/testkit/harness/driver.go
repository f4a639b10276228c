package harness

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Processes is a cluster whose nodes and etcd members are processes.
type Processes struct {
	*Cluster[int]
	Nodes, Etcds         []*Process // node i+1, and member i
	EtcdURL, EtcdPeerURL []string

	// These settings apply to the processes that are created afterwards.
	Dir        string                  // holds data and logs
	WorkDir    string                  // "" is the test's
	Env        []string                // by default with GOMAXPROCS=1, because several clusters share the cores
	FindPanic  func(log string) string // nil ignores panics
	ReadyLimit time.Duration
}

// NewProcesses returns a cluster without nodes or etcd.
func NewProcesses(t testing.TB) *Processes {
	c := &Processes{Dir: t.TempDir(), Env: child.Environ("GOMAXPROCS=1"), FindPanic: FindPanic, ReadyLimit: 30 * time.Second}
	c.Cluster = New(t, Driver[int]{
		Launch:    func(id int) { t.Helper(); c.Node(id).MustStart() },
		WaitReady: func(id int) { t.Helper(); c.awaitProbe(c.Node(id), c.HTTP[id-1]) },
		Stop:      func(id int) { t.Helper(); c.Node(id).MustSignal(syscall.SIGTERM); <-c.Node(id).Done() },
	})
	return c
}

// Binary returns the path of a program in bin/, for a test in a directory of test/.
func Binary(t testing.TB, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", "bin", name))
	check(t, err)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: run these tests with make, which builds the program", err)
	}
	return path
}

// SpawnEtcd starts n members of etcd, and does not wait. The scheme is that of the client URLs.
// The variable ETCD can name another server than bin/etcd.
func (c *Processes) SpawnEtcd(n int, scheme string, flags ...string) {
	c.t.Helper()
	var members []string
	for i := range n {
		a := Addrs(c.t, 2)
		c.EtcdURL, c.EtcdPeerURL = append(c.EtcdURL, scheme+"://"+a[0]), append(c.EtcdPeerURL, "http://"+a[1])
		members = append(members, fmt.Sprintf("e%d=%s", i, c.EtcdPeerURL[i]))
	}
	server := cmp.Or(os.Getenv("ETCD"), Binary(c.t, "etcd"))
	for i, peer := range c.EtcdPeerURL {
		c.Etcds = append(c.Etcds, c.Spawn(fmt.Sprint("etcd-", i), append([]string{server,
			"--name", fmt.Sprint("e", i), "--data-dir", c.EtcdDir(i),
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--listen-client-urls", c.EtcdURL[i], "--advertise-client-urls", c.EtcdURL[i],
			"--initial-cluster", strings.Join(members, ","), "--logger", "zap", "--log-level", "error"}, flags...)...))
	}
}

// EtcdDir is the data directory of etcd's member i.
func (c *Processes) EtcdDir(i int) string { return filepath.Join(c.Dir, fmt.Sprint("etcd-", i)) }

// DataDir is the usual data directory of a node.
func (c *Processes) DataDir(id int) string { return filepath.Join(c.Dir, fmt.Sprint("node-", id)) }

// Node returns a node's process.
func (c *Processes) Node(id int) *Process { return c.Nodes[id-1] }

// AddNode prepares the next node, which runs `program serve` when it is launched.
func (c *Processes) AddNode(program, dataDir string, flags ...string) *Process {
	c.t.Helper()
	id := len(c.Nodes) + 1
	c.Reserve(id)
	args := append([]string{program, "serve", "--node-id", fmt.Sprint(id), "--data-dir", dataDir,
		"--kafka-addr", c.Kafka[id-1], "--http-addr", c.HTTP[id-1], "--peer-addr", c.Peer[id-1]}, flags...)
	if !slices.Contains(flags, "--etcd-endpoints") { // the flag adds up if it is repeated
		args = append(args, "--etcd-endpoints", strings.Join(c.EtcdURL, ","))
	}
	c.Nodes = append(c.Nodes, c.NewProcess(fmt.Sprint("node-", id), args...))
	return c.Node(id)
}

// StartGateway starts `raftsman gateway`, waits until it is ready, and returns its Kafka address.
func (c *Processes) StartGateway(flags ...string) string {
	c.t.Helper()
	a := Addrs(c.t, 2)
	c.awaitProbe(c.Spawn("gateway", append([]string{Binary(c.t, "raftsman"), "gateway", "--addr", a[0], "--http-addr", a[1]}, flags...)...), a[1])
	return a[0]
}

func (c *Processes) awaitProbe(p *Process, httpAddr string) {
	c.t.Helper()
	if err := p.Await(c.t.Context(), testwait.Wait{Limit: c.ReadyLimit, Costly: true}, func() error { return Probe(httpAddr) }); err != nil {
		c.t.Fatalf("%s is not ready %v", p.Name, err)
	}
}

// Probe returns nil if a node or a gateway reports that it is ready.
func Probe(httpAddr string) error {
	client := http.Client{Timeout: time.Second}
	resp, err := client.Get("http://" + httpAddr + "/readyz")
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("/readyz: %s", resp.Status)
	}
	return nil
}

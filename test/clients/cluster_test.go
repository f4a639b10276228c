package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/test/clients/agent"
)

// process is a child process of a test.
type process struct {
	child.Process
	t testing.TB
}

func (p *process) start() {
	p.t.Helper()
	if err := p.Start(); err != nil {
		p.t.Fatal(err)
	}
}

// mustRun fails the test if the process has ended.
func (p *process) mustRun() {
	p.t.Helper()
	if p.Exited() {
		p.t.Fatalf("%s has ended", p.Name)
	}
}

func binary(t testing.TB, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", "bin", name))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%s is missing: run these tests with `make test-clients`", path)
	}
	return path
}

// cluster is three nodes and an etcd.
type cluster struct {
	t     testing.TB
	dir   string
	nodes []*process // node i+1
	kafka []string
	http  []string
	etcd  string
	adm   *kadm.Client // the test's own view, through franz-go
	cl    *kgo.Client

	gateway string // its Kafka address, after startGateway
}

func startCluster(t testing.TB, extra ...string) *cluster {
	t.Helper()
	return startNodes(t, func(int) []string { return extra })
}

// startNodes starts a cluster in which nodes 0 to 2 get flags of their own.
func startNodes(t testing.TB, extra func(node int) []string) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir()}
	p := ports(t, 2+3*3)
	etcd := fmt.Sprintf("http://127.0.0.1:%d", p[0])
	c.etcd = etcd
	peer := fmt.Sprintf("http://127.0.0.1:%d", p[1])
	c.spawn("etcd", binary(t, "etcd"), "--name", "e", "--data-dir", filepath.Join(c.dir, "etcd"),
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", etcd,
		"--advertise-client-urls", etcd, "--initial-cluster", "e="+peer, "--logger", "zap", "--log-level", "error")
	for i := range 3 {
		kafka, http, peer := p[2+3*i], p[3+3*i], p[4+3*i]
		c.kafka = append(c.kafka, fmt.Sprintf("127.0.0.1:%d", kafka))
		c.http = append(c.http, fmt.Sprintf("127.0.0.1:%d", http))
		c.nodes = append(c.nodes, c.spawn(fmt.Sprintf("node-%d", i+1), append([]string{binary(t, "raftsman"), "serve",
			"--node-id", fmt.Sprint(i + 1), "--data-dir", filepath.Join(c.dir, fmt.Sprintf("node-%d", i+1)),
			"--etcd-endpoints", etcd, "--kafka-addr", c.kafka[i], "--http-addr", c.http[i],
			"--peer-addr", fmt.Sprintf("127.0.0.1:%d", peer), "--group-initial-rebalance-delay", "500ms"}, extra(i)...)...))
	}
	for i := range 3 {
		c.waitReady(i + 1)
	}
	c.openClients()
	waitFor(t, "three brokers", 30*time.Second, func() error {
		m, err := c.adm.BrokerMetadata(kadm.WithAuthorizedOps(t.Context())) // else the client tells what it heard first
		if err == nil && len(m.Brokers) != 3 {
			err = fmt.Errorf("%d brokers", len(m.Brokers))
		}
		return err
	})
	return c
}

// ownOptions are those of the test's own client. It does not compress, since kafkajs lacks most codecs.
func ownOptions(brokers []string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
}

// openClients makes the test's own clients.
func (c *cluster) openClients() {
	c.t.Helper()
	cl, err := kgo.NewClient(ownOptions(c.kafka)...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(cl.Close)
	c.cl, c.adm = cl, kadm.NewClient(cl)
}

func (c *cluster) startGateway() {
	c.t.Helper()
	p := ports(c.t, 2)
	c.gateway = fmt.Sprint("127.0.0.1:", p[0])
	probes := fmt.Sprint("127.0.0.1:", p[1])
	c.spawn("gateway", binary(c.t, "raftsman"), "gateway", "--nodes", strings.Join(c.kafka, ","), "--addr", c.gateway, "--http-addr", probes)
	c.awaitProbe("the gateway", probes)
}

// writeFile writes a file in the cluster's directory, and returns its path.
func (c *cluster) writeFile(name, text string) string {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		c.t.Fatal(err)
	}
	return path
}

func (c *cluster) spawn(name string, args ...string) *process {
	c.t.Helper()
	p := &process{child.Process{Name: name, Args: args, Log: filepath.Join(c.dir, name+".log"), Env: child.Environ()}, c.t}
	if _, measured := c.t.(*testing.B); !measured {
		p.Env = append(p.Env, "GOMAXPROCS=1") // several clusters share the cores
	}
	p.start()
	c.t.Cleanup(func() {
		p.Kill()
		if _, after, found := strings.Cut(p.Output(), "panic"); found && name != "etcd" {
			c.t.Errorf("%s logged a panic%.2000s", name, after)
		}
		if c.t.Failed() && name != "etcd" {
			c.t.Logf("%s wrote at last:\n%s", name, p.Tail(4000))
		}
	})
	return p
}

func (c *cluster) waitReady(id int) {
	c.t.Helper()
	c.awaitProbe(fmt.Sprint("node ", id), c.http[id-1])
}

func (c *cluster) awaitProbe(who, address string) {
	c.t.Helper()
	waitFor(c.t, who+" to be ready", 60*time.Second, func() error {
		client := http.Client{Timeout: time.Second}
		resp, err := client.Get("http://" + address + "/readyz")
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				err = fmt.Errorf("status %d", resp.StatusCode)
			}
		}
		return err
	})
}

// create creates a topic of three replicas and waits until all partitions have a
// leader.
func (c *cluster) create(ctx context.Context, topic string, partitions int) error {
	if _, err := c.adm.CreateTopic(ctx, int32(partitions), 3, nil, topic); err != nil {
		return fmt.Errorf("create %s: %w", topic, err)
	}
	return until(ctx, func() error {
		offsets, err := c.adm.ListEndOffsets(ctx, topic)
		if err == nil {
			err = offsets.Error()
		}
		return err
	})
}

// killLeader kills the node that leads a topic's partition 0.
func (c *cluster) killLeader(topic string) {
	c.t.Helper()
	waitFor(c.t, "the leader of "+topic, time.Minute, func() error {
		topics, err := c.adm.ListTopics(c.t.Context(), topic)
		leader := topics[topic].Partitions[0].Leader
		if leader < 1 {
			return errors.Join(errors.New("no leader"), err)
		}
		c.nodes[leader-1].Kill()
		return nil
	})
}

func ports(t testing.TB, n int) []int {
	t.Helper()
	out, err := freeport.Find(n)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// until repeats cond until it has no error or says ErrNone; when the context ends
// it returns the last error.
func until(ctx context.Context, cond func() error) error {
	var last error
	err := testwait.Wait{Limit: time.Hour, Costly: true}.Poll(ctx, func() error {
		if last = cond(); errors.Is(last, agent.ErrNone) {
			return nil
		}
		return last
	})
	return cmp.Or(err, last)
}

func waitFor(t testing.TB, what string, limit time.Duration, cond func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	if err := until(ctx, cond); err != nil {
		t.Fatalf("waited %v for %s: %v", limit, what, err)
	}
}

// check fails the test if any of the errors is not nil.
func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

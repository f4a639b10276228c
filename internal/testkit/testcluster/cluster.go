// Package testcluster runs whole clusters in a test's process: an embedded
// etcd, N nodes on real TCP and real files, and a network between them that
// can be cut.
package testcluster

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// walFileSize holds a batch of the default maximum size. A starting node fills three
// log files with zeros, so the default of 64 MiB would dominate the cost of a test.
const walFileSize = 2 << 20

// sessionTTL outlasts the stalls of a busy machine.
const sessionTTL = 30 * time.Second

// ShortLease is for tests in which a lease expires: they wait for that, or stop nodes that cannot
// revoke theirs. Such a stop takes up to half of the lease.
func ShortLease(cfg *node.Config) { cfg.SessionTTL = 4 * time.Second }

// Cluster is an etcd and some nodes.
type Cluster struct {
	*harness.Cluster[int32]
	Etcd    *testetcd.Server
	Network *Network

	t     testing.TB
	log   *slog.Logger
	dir   string
	nodes map[int32]*Member
	tune  func(*node.Config)
}

// Member is one node, running or not.
type Member struct {
	Node   *node.Node
	cancel context.CancelFunc
	done   chan error
	cfg    node.Config
}

// Start starts nodes 1 to n, and waits until they are ready. tune may change
// their configuration, and may be nil.
func Start(t testing.TB, n int, tune func(*node.Config)) *Cluster {
	t.Helper()
	c := &Cluster{Etcd: testetcd.Start(t), Network: newNetwork(), t: t, log: Logger(t), dir: t.TempDir(), nodes: make(map[int32]*Member), tune: tune}
	c.Cluster = harness.New(t, harness.Driver[int32]{Launch: c.launch, WaitReady: c.waitReady, Stop: c.stopNode})
	c.ClientOptions = []kgo.Opt{
		kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
	}
	t.Cleanup(c.stopAll)
	t.Cleanup(func() { c.Etcd.Resume(t) }) // first, or each node waits to revoke its lease
	c.Reserve(int32(n))
	c.StartAll()
	testwait.For(t, "all nodes to know each other", func() error {
		for id, m := range c.nodes {
			if !m.Node.Reaches(n) {
				return fmt.Errorf("node %d lacks a peer or the controller: %s", id, m.Node.Status())
			}
		}
		return nil
	})
	return c
}

func (c *Cluster) launch(id int32) {
	c.t.Helper()
	c.Reserve(id)
	log := c.log.With("at", id)
	cfg := node.Config{
		NodeID: id, DataDir: filepath.Join(c.dir, fmt.Sprint(id)), Cluster: "test",
		Listeners: []node.KafkaListener{{Name: "default", Addr: c.Kafka[id-1]}},
		HTTPAddr:  c.HTTP[id-1], PeerAddr: c.Peer[id-1],
		SessionTTL: sessionTTL, DrainTimeout: stopLimit, AutoCreateTopics: true, LeaderReturnDelay: -1,
		Groups:    node.Groups{TopicPartitions: 8, InitialRebalanceDelay: -1},
		WAL:       node.WAL{FileSize: walFileSize},
		ScrubRate: -1, // what a test has damaged is found by what it is about
		Logger:    log, Registerer: prometheus.NewRegistry(),
		Dial: c.Network.dialer(id), Listen: c.Network.listen,
	}
	cfg.Etcd.Endpoints = []string{c.Etcd.Endpoint()}
	if c.tune != nil {
		c.tune(&cfg)
	}
	if cfg.Logger != log {
		cfg.Logger = slog.New(slog.NewMultiHandler(log.Handler(), cfg.Logger.Handler()))
	}
	n, err := node.New(cfg)
	if err != nil {
		c.t.Fatalf("node %d: %v", id, err)
	}
	cfg.Listeners[0].Addr, cfg.PeerAddr, cfg.HTTPAddr = n.KafkaAddr(), n.PeerAddr(), n.HTTPAddr()
	c.Kafka[id-1], c.Peer[id-1], c.HTTP[id-1] = n.KafkaAddr(), n.PeerAddr(), n.HTTPAddr()
	c.Network.name(n.PeerAddr(), id)
	ctx, cancel := context.WithCancel(context.Background())
	m := &Member{Node: n, cancel: cancel, done: make(chan error, 1), cfg: cfg}
	c.nodes[id] = m
	go func() { m.done <- n.Run(ctx) }()
}

// startLimit is above the minute that a node with a damaged log gives the others to
// show that they have all of it, and the time for which they must have had it then.
const startLimit = 2 * time.Minute

func (c *Cluster) waitReady(id int32) {
	c.t.Helper()
	m := c.nodes[id]
	select {
	case <-m.Node.Ready():
	case err := <-m.done:
		m.cancel()
		m.cancel = nil
		c.t.Fatalf("node %d ended: %v", id, err)
	case <-time.After(startLimit):
		c.t.Fatalf("node %d is not ready after %v", id, startLimit)
	}
}

// Member returns a node.
func (c *Cluster) Member(id int32) *Member { return c.nodes[id] }

// stopLimit is also how long a node tries to hand over what it leads: the test of one
// that can't fails.
const stopLimit = 2 * time.Minute

func (c *Cluster) stopNode(id int32) {
	c.t.Helper()
	m := c.nodes[id]
	if m == nil {
		c.t.Fatalf("there is no node %d to stop", id)
	}
	if m.cancel == nil {
		return
	}
	m.cancel()
	m.cancel = nil
	select {
	case err := <-m.done:
		if err != nil {
			c.t.Errorf("node %d ended with %v", id, err)
		}
	case <-time.After(stopLimit):
		c.t.Fatalf("node %d does not stop", id)
	}
}

func (c *Cluster) stopAll() {
	for id := range c.nodes {
		c.Stop(id)
	}
}

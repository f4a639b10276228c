// Package localcluster runs an etcd and several nodes in one process, for raftsman dev and
// pkg/raftsmantest.
package localcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/pkg/node"
)

// MaxNodes is the size of the largest cluster.
const MaxNodes = 9

// Options of a Cluster.
type Options struct {
	Dir   string // absolute; it may hold the data of an earlier run
	Nodes int
	Host  string // to listen on
	// KafkaPort and HTTPPort are those of node 1, and the other nodes follow. 0 chooses free ports.
	KafkaPort, HTTPPort, EtcdPort int
	// KafkaAdvertise and HTTPAdvertise are empty, or have a HOST:PORT for each node. Port 0 stands
	// for the port that the node listens on.
	KafkaAdvertise, HTTPAdvertise []string
	// Disposable is localetcd.Options.Disposable.
	Disposable bool
	// Config has the settings of all nodes, and needs a Logger. The cluster fills in ids,
	// directories and addresses.
	Config node.Config
	// Configure then adjusts each node's settings, once, before anything starts.
	Configure func(*node.Config) error
}

// Cluster is a running cluster. Its methods, and those of its nodes, are not for concurrent use.
type Cluster struct {
	Nodes   []*Node // in the order of their ids, which begin at 1
	Etcd    Address
	Secured bool
	// ProfileFile has the administrator's client settings. It is empty without security, or if the
	// settings were moved away.
	ProfileFile string

	opts     Options
	log      *slog.Logger
	reserved []io.Closer // see reservePort
	stopEtcd func()
	failed   chan struct{} // has an element after a node has failed
}

// ErrNodeFailed ends a wait. Close returns the cause.
var ErrNodeFailed = errors.New("a node has failed")

// Start returns when every node is ready and can reach the others, so that the first topic gets
// all its replicas. ctx bounds only the start.
func Start(ctx context.Context, opts Options) (*Cluster, error) {
	c := &Cluster{opts: opts, log: opts.Config.Logger, stopEtcd: func() {}, failed: make(chan struct{}, 1)}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) (err error) {
	if c.Etcd, err = c.address(c.opts.Host, c.opts.EtcdPort, 0, nil); err != nil {
		return err
	}
	for i := range c.opts.Nodes {
		if err := c.addNode(i); err != nil {
			return err
		}
	}
	tls, err := c.certify(ctx)
	if err != nil {
		return err
	}
	etcd, stop, err := c.runEtcd(ctx, tls)
	if err != nil {
		return err
	}
	c.stopEtcd = stop
	// No node runs before all have their ports.
	for _, n := range c.Nodes {
		n.cfg.Etcd.Endpoints = []string{c.URL(c.Etcd.local)}
		if err := n.open(); err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		n.run()
	}
	if err := c.awaitPeers(ctx); err != nil {
		return err
	}
	// Once is enough: after a raise of the level, etcd's format changes with the next start.
	if err := etcdmember.FollowLevel(ctx, etcd.Server, c.Nodes[0].node.FeatureLevel()); err != nil {
		c.log.Warn("etcd keeps its storage format until the next start", "err", err)
	}
	return c.writeProfile()
}

// NodeDir is the data directory of a node in a cluster's directory.
func NodeDir(dir string, id int) string { return filepath.Join(dir, fmt.Sprintf("node-%d", id)) }

func (c *Cluster) addNode(i int) (err error) {
	o := &c.opts
	n := &Node{cfg: o.Config, failed: c.failed}
	if n.Kafka, err = c.address(o.Host, o.KafkaPort, i, o.KafkaAdvertise); err != nil {
		return err
	}
	if n.HTTP, err = c.address(o.Host, o.HTTPPort, i, o.HTTPAdvertise); err != nil {
		return err
	}
	peer, err := c.address(localHost(o.Host), 0, i, nil)
	if err != nil {
		return err
	}
	cfg := &n.cfg
	cfg.NodeID, cfg.DataDir, cfg.Logger = int32(i+1), NodeDir(o.Dir, i+1), c.log.With("node", i+1)
	cfg.Listeners = []node.KafkaListener{{Name: node.DefaultListener, Addr: n.Kafka.Listen, Advertise: n.Kafka.advertised}}
	cfg.HTTPAddr, cfg.HTTPAdvertise, cfg.PeerAddr = n.HTTP.Listen, n.HTTP.advertised, peer.Listen
	cfg.DialHTTP = c.dialLocally(dial.TCP(2 * time.Second))
	cfg.DialForward = cfg.DialHTTP
	c.Nodes = append(c.Nodes, n)
	return o.Configure(cfg)
}

func (c *Cluster) awaitPeers(ctx context.Context) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for slices.ContainsFunc(c.Nodes, func(n *Node) bool { return !n.node.Reaches(len(c.Nodes)) }) {
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the nodes: %w", ctx.Err())
		case <-c.failed:
			return ErrNodeFailed
		case <-tick.C:
		}
	}
	return nil
}

// Failed receives when a node has ended with an error, which Close returns.
func (c *Cluster) Failed() <-chan struct{} { return c.failed }

// Close stops the nodes together, and then etcd. It leaves the directory.
func (c *Cluster) Close() (err error) {
	for _, n := range c.Nodes {
		if n.Running() {
			n.cancel()
		}
	}
	for _, n := range c.Nodes {
		err = errors.Join(err, n.Stop())
	}
	c.stopEtcd()
	for _, conn := range c.reserved {
		err = errors.Join(err, conn.Close())
	}
	c.stopEtcd, c.reserved = func() {}, nil
	return err
}

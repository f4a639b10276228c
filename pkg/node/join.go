package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/bootstrap/discovery"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/bootstrap/join"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Join says how a node finds its cluster without being told where etcd is. A node that has
// joined once needs none of it at later starts.
type Join struct {
	// Seeds are the HTTP addresses of the first three nodes, separated by commas, in the same order
	// on every node (--seeds). An empty node waits until it can join their cluster. The first seed
	// creates one only if every seed is empty. Seeds replaces Via, Token, Discover and Bootstrap.
	Seeds string
	// Via is the HTTP address of any node of the cluster (--join).
	Via string
	// Token gets the node its certificate from the node at Via, or the one that Discover finds
	// (--join-token). With a token, Via may be given beside Discover or Config.Etcd.
	Token string
	// Discover finds the cluster on the local network, by UDP multicast (--discover).
	Discover bool
	// Bootstrap, with Discover, creates the cluster and its etcd if there is none (--bootstrap).
	// With security it needs no Discover, and implies Security.Bootstrap.
	Bootstrap bool
	// Discoverable answers nodes that use Discover (--discoverable).
	Discoverable bool
	// Group is the multicast address and port (--discover-group), and Interface the network
	// interface (--discover-interface). Both have the flags' defaults.
	Group, Interface string
	// Timeout bounds the search (--discover-timeout). Default 5 s.
	Timeout time.Duration
	// EtcdClientPort and EtcdPeerPort are for an etcd member that the node may run. Default
	// 2379 and 2380.
	EtcdClientPort, EtcdPeerPort int
	// EtcdAsFallback uses Config.Etcd only if the data directory has not joined a cluster.
	EtcdAsFallback bool
	// TestDelay pauses for up to this long between the steps of the choice of a first node.
	TestDelay time.Duration
}

// Serve finds or creates the cluster, makes a node, and calls run, which must run it: run may be
// (*Node).Run itself. Where the cluster was found, the addresses that cfg leaves empty are on
// the interface that it was found from.
func Serve(ctx context.Context, cfg Config, j Join, run func(*Node, context.Context) error) (err error) {
	if j.Discover && j.Via != "" && j.Token == "" {
		return errors.New("use either Join.Via or Join.Discover")
	}
	e, err := newEntry(ctx, cfg, j)
	if err != nil {
		return err
	}
	c := e.cfg
	c.board = new(jobs.Board) // the embedded etcd reports too
	id, ok, err := datadir.Owner(vfs.OS, c.DataDir)
	if err != nil && !ok {
		return err
	}
	if err := datadir.CheckWALDir(vfs.OS, c.DataDir, c.WALDir, id); err != nil {
		return err
	}
	if err := datadir.MakeRoomForEtcd(vfs.OS, c.DataDir); err != nil {
		return err
	}
	e.nodeID = id.NodeID
	e.clusterID = id.ClusterID
	open := e.open
	if j.Seeds != "" {
		open = e.openFromSeeds
	}
	s, err := open(ctx)
	switch {
	case errors.Is(err, join.ErrOwnEtcd):
		return refusal("--etcd-endpoints", strings.Join(c.Etcd.Endpoints, ","), "data directory %s belongs to a cluster with embedded etcd; omit this setting", c.DataDir)
	case err != nil && ctx.Err() != nil:
		c.Logger.Info("stopping before the cluster was found", "cause", context.Cause(ctx))
		return nil
	case err != nil:
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	n, err := New(*c)
	if err != nil {
		return err
	}
	return runBeside(ctx, n, s, run)
}

// entry is how a node enters its cluster at one start.
type entry struct {
	Join
	cfg       *Config
	nodeID    int32  // of the data directory, or 0
	clusterID string // of the data directory, or empty
	at        join.Location
	unplaced  []*string // see emptyAddresses
	etcdGiven bool
	secures   bool // see Security.Bootstrap
	seeds     []string
	askSeeds  func(context.Context) []etcdmember.Whereabouts
}

// newEntry completes and checks the settings. It changes nothing on disk.
func newEntry(ctx context.Context, cfg Config, j Join) (*entry, error) {
	e := &entry{Join: j, cfg: &cfg}
	e.etcdGiven = !j.EtcdAsFallback && (len(cfg.Etcd.Endpoints) > 0 || cfg.Etcd.DiscoverySRV != "")
	e.unplaced = cfg.emptyAddresses()
	e.at = join.Location{Host: cfg.chosenHost(), Name: cfg.peerName()}
	cfg.Security.Enabled = cfg.Security.Enabled || j.Token != ""
	cfg.setDefaults()
	if j.Bootstrap && !j.Discover && !cfg.Security.Enabled {
		return nil, errors.New("use Join.Bootstrap only with Join.Discover or with security")
	}
	e.Bootstrap = j.Bootstrap && j.Token == "" // a token is for a cluster that exists
	cfg.Security.Bootstrap = cfg.Security.Bootstrap || e.Bootstrap
	e.secures = cfg.Security.Bootstrap
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	record, err := etcdmember.ReadRecord(vfs.OS, cfg.DataDir)
	if err != nil {
		return nil, err
	}
	if err := e.checkPlacement(ctx, record); err != nil {
		return nil, err
	}
	if e.etcdGiven {
		return e, cfg.refuseAnonymousEtcdAtFirst(ctx)
	}
	return e, nil
}

// open gets the node its certificate and its etcd, and completes its configuration.
func (e *entry) open(ctx context.Context) (*join.Session, error) {
	c := e.cfg
	s, err := join.Open(ctx, join.Options{
		Secure: e.secure, Unsecure: enroll.DirOf(c.DataDir).Discard, MayCreate: e.refuseSecondCluster,
		Host: e.at.Host, Name: e.at.Name, Seeded: e.Seeds != "",
		Seeds: strings.Join(slices.Sorted(slices.Values(e.seeds)), ","), AskSeeds: e.askSeeds,
		DataDir: c.DataDir, Cluster: c.Cluster, Prefix: c.Etcd.Prefix, ClusterID: e.clusterID, EtcdGiven: e.etcdGiven,
		Secret: c.Secret, Logger: c.Logger, Board: c.board, OnEtcdFatal: c.OnDiskFailure, Registerer: c.Registerer,
		Discover: e.Discover, Bootstrap: e.Bootstrap, Discoverable: e.Discoverable, Via: e.Via,
		Group: cmp.Or(e.Group, discovery.DefaultGroup), Interface: e.Interface, Timeout: cmp.Or(e.Timeout, 5*time.Second), TestDelay: e.TestDelay,
		EtcdClientPort: cmp.Or(e.EtcdClientPort, 2379), EtcdPeerPort: cmp.Or(e.EtcdPeerPort, 2380),
	})
	if err != nil {
		return nil, err
	}
	c.adopt(s)
	host := s.Host()
	if e.Seeds != "" {
		host = cmp.Or(host, e.at.Host)
	}
	for _, addr := range e.unplaced {
		standard, port, _ := net.SplitHostPort(*addr) // a default
		*addr = net.JoinHostPort(cmp.Or(host, standard), port)
	}
	if c.credentials == nil { // the node was told where etcd is
		if _, err := e.secure(ctx, "", e.Via); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// secure implements join.Options.Secure.
func (e *entry) secure(ctx context.Context, host, via string) (_ *etcdmember.TLS, err error) {
	if err := e.checkEtcdHost(ctx, host); err != nil {
		return nil, err
	}
	if e.cfg.Security.Enabled {
		opts := e.cfg.enrollment(e.nodeID, host, e.at.Name)
		opts.Token, opts.Via = e.Token, via
		opts.Bootstrap = e.secures && (via == "" || !opts.BuiltIn() || e.Seeds != "")
		e.cfg.credentials, err = enroll.Open(ctx, opts)
	}
	return e.cfg.etcdTLS(), err
}

// emptyAddresses returns the listeners' addresses that are left to their defaults.
func (c *Config) emptyAddresses() (addrs []*string) {
	if c.Listeners = slices.Clone(c.Listeners); len(c.Listeners) == 0 {
		c.Listeners = []KafkaListener{{Name: DefaultListener}}
	}
	if first := &c.Listeners[0].Addr; *first == "" {
		*first, addrs = defaultKafkaAddr, append(addrs, first)
	}
	for _, addr := range []*string{&c.HTTPAddr, &c.PeerAddr} {
		if *addr == "" {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// chosenHost is the IP address that the operator has given the node, or "".
func (c *Config) chosenHost() string {
	for _, addr := range []string{c.PeerAddr, c.HTTPAddr} {
		if a, err := netip.ParseAddrPort(addr); err == nil && !a.Addr().IsUnspecified() && (addr == c.PeerAddr || c.PeerAddr == "" && !a.Addr().IsLoopback()) {
			return a.Addr().String()
		}
	}
	return ""
}

// peerName is the host name in PeerAdvertise, or "" if that has none.
func (c *Config) peerName() string {
	host, _, _ := net.SplitHostPort(c.PeerAdvertise)
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	return host
}

// adopt takes over what a session has found.
func (c *Config) adopt(s *join.Session) {
	if others := s.OtherClusters(); others != nil {
		c.OtherClusters = others
	}
	if s.Host() == "" {
		return
	}
	c.Etcd.Endpoints, c.Etcd.DiscoverySRV = s.Record().Endpoints, ""
	c.expectedCluster = cmp.Or(c.expectedCluster, s.Record().ClusterID)
	c.EtcdMember = func() string { return s.Record().Member }
	if s.Record().OwnEtcd {
		c.Security.EtcdUsesNodeCerts, c.etcdIsCurrent, c.etcdState = true, s.EtcdIsCurrent, s.EtcdState
		c.etcdWhereabouts = s.EtcdWhereabouts
		c.Etcd.Members = func() []string { return s.Record().Endpoints }
	}
}

// runBeside runs a session until the node has ended, and stops the node if the session fails.
func runBeside(ctx context.Context, n *Node, s *join.Session, run func(*Node, context.Context) error) error {
	ctx, stopNode := context.WithCancel(ctx)
	defer stopNode()
	beside, stopSession := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	var failure error
	wg.Go(func() {
		if failure = s.Run(beside); failure != nil {
			stopNode()
		}
	})
	wg.Go(func() {
		if n.WaitReady(beside) == nil {
			s.Announce(n)
		}
	})
	err := run(n, ctx)
	stopSession()
	wg.Wait()
	return errors.Join(failure, err)
}

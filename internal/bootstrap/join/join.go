// Package join finds a node's cluster, or creates it, where the node is not told etcd's
// address. It also runs the node's etcd member, and answers nodes that look for the cluster.
package join

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/bootstrap/discovery"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Options of a Session. The fields from Discover on are described at node.Join.
type Options struct {
	DataDir, Cluster, Prefix string
	ClusterID                string // that the data directory belongs to, if any
	EtcdGiven                bool   // the node was told where etcd is
	Secret                   []byte
	Logger                   *slog.Logger
	Board                    *jobs.Board
	OnEtcdFatal              func(error) // see etcdmember.NewLog
	Registerer               prometheus.Registerer

	// Secure gets the node its certificate, for the address host. via is the HTTP address of a node
	// of the cluster, or empty. It may be called again, after Unsecure. nil: security is off.
	Secure func(ctx context.Context, host, via string) (*etcdmember.TLS, error)
	// Unsecure discards the CA of a cluster that this node began to create, and gave up.
	Unsecure func() error
	// MayCreate can refuse to create a cluster at the address host. Discover asks the network instead.
	MayCreate func(ctx context.Context, host string) error
	// Host is the address that the operator has given the node, or empty. Discover ignores it.
	Host string
	// Name is the host name that the node advertises to its peers, or empty.
	Name string
	// Seeded says that Host and Name are from Locate, and that Via, if any, has just answered.
	Seeded bool
	// Seeds and AskSeeds are described at etcdmember.Config.
	Seeds    string
	AskSeeds func(context.Context) []etcdmember.Whereabouts

	Discover, Bootstrap, Discoverable bool
	Via, Group, Interface             string
	Timeout, TestDelay                time.Duration
	EtcdClientPort, EtcdPeerPort      int
}

// Node is a node that is ready.
type Node interface {
	ID() int32
	ClusterID() string
	EtcdID() uint64
	FeatureLevel() int
	Registered() bool
	HTTPAdvertised() (string, error)
	EtcdMembers() (leave bool, members []string)
}

// ErrOwnEtcd refuses Options.EtcdGiven.
var ErrOwnEtcd = errors.New("the cluster's nodes run etcd themselves")

// Session lasts from the search for a cluster until the node has ended.
type Session struct {
	opts     Options
	member   *etcdmember.Membership // nil for a node that was told where etcd is
	addr     netip.Addr             // that others see, or saw at the last start
	listenOn string
	resolved []string        // the addresses of Options.Name
	tls      *etcdmember.TLS // nil: none
	lastEtcd uint64          // cluster id of the etcd that the node knew last; 0: none
	outcome  discovery.Outcome
	answerer *discovery.Answerer // may be nil
	node     atomic.Pointer[Node]
}

// Open returns when etcd's endpoints are known. ctx bounds only the search.
func Open(ctx context.Context, opts Options) (*Session, error) {
	s := &Session{opts: opts}
	record, err := etcdmember.ReadRecord(vfs.OS, opts.DataDir)
	switch {
	case err != nil:
	case opts.EtcdGiven && record != nil && record.OwnEtcd:
		err = ErrOwnEtcd
	case opts.Discover || !opts.EtcdGiven && (opts.Via != "" || record != nil || opts.Bootstrap && opts.ClusterID == ""):
		err = s.enter(ctx)
	}
	if err == nil && (opts.Discover || opts.Discoverable) {
		s.answerer, err = discovery.NewAnswerer(s.discovery(), s.outcome.ID, s.outcome.Seq, discovery.DefaultTiming(opts.Timeout).Interval)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Session) enter(ctx context.Context) error {
	o := &s.opts
	keys, err := cluster.NewKeys(o.Prefix, o.Cluster)
	if err != nil {
		return err
	}
	s.lastEtcd = cluster.LastEtcd(vfs.OS, o.DataDir, keys)
	if s.member, err = etcdmember.Open(etcdmember.Config{
		FS: vfs.OS, DataDir: o.DataDir, Cluster: o.Cluster, Prefix: o.Prefix, ClientPort: o.EtcdClientPort, PeerPort: o.EtcdPeerPort,
		Logger: o.Logger, Board: o.Board, OnFatal: o.OnEtcdFatal, Retired: s.retired, EtcdID: s.etcdID, Node: s.registered,
		Level: s.level, Seeds: o.Seeds, AskSeeds: o.AskSeeds,
	}); err != nil {
		return err
	}
	record, known := s.member.Record()
	s.addr, _ = netip.ParseAddr(record.Host)
	s.resolved = s.lookUpName(ctx)
	if s.listenOn, err = s.host(ctx); err != nil {
		if !known || record.Host == "" || ctx.Err() != nil {
			return err
		}
		o.Logger.Warn("the node keeps its previous address", "address", record.Host, "err", err)
		s.listenOn = record.Host
	}
	s.addr, _ = netip.ParseAddr(s.listenOn)
	s.member.Listen(s.listenOn, s.memberName(record))
	switch {
	case known:
		if err := s.secure(ctx, o.Via); err != nil {
			return err
		}
		if o.Seeded && o.Via != "" && record.OwnEtcd && record.Member+record.Former == "" { // all members may have moved
			if err := s.fetch(ctx, o.Via, record.ClusterID); err != nil {
				o.Logger.Warn("the node keeps its previous addresses of etcd", "err", err)
			}
		}
		return s.member.Restart(ctx)
	case o.Via != "":
		return s.fetch(ctx, o.Via, "")
	case o.Discover:
		return s.look(ctx)
	}
	if err := (maker{s}).Make(ctx); err != nil {
		return err
	}
	o.Logger.Info("this node is the first of a new cluster", "cluster", o.Cluster)
	return s.member.Open()
}

func (s *Session) secure(ctx context.Context, via string) (err error) {
	if s.opts.Secure != nil {
		s.tls, err = s.opts.Secure(ctx, s.listenOn, via)
	}
	if err == nil && s.Record().OwnEtcd {
		err = s.tls.Check()
	}
	s.member.Secure(s.tls)
	return err
}

// maker creates a cluster: its CA, if it is secured, and its etcd.
type maker struct{ s *Session }

// Make implements discovery.Maker.
func (m maker) Make(ctx context.Context) error {
	if err := m.s.opts.MayCreate(ctx, m.s.listenOn); err != nil {
		return err
	}
	if err := m.s.secure(ctx, ""); err != nil {
		return err
	}
	if err := m.s.tls.Check(); err != nil {
		return err
	}
	return m.s.member.Make(ctx)
}

// Open implements discovery.Maker.
func (m maker) Open() error { return m.s.member.Open() }

// Discard implements discovery.Maker.
func (m maker) Discard() error {
	if err := m.s.member.Discard(); err != nil || m.s.opts.Unsecure == nil {
		return err
	}
	return m.s.opts.Unsecure()
}

// EtcdState is etcdmember.Membership.State, for a cluster with embedded etcd.
func (s *Session) EtcdState() (ready, eligible bool, voters []string) { return s.member.State() }

// EtcdWhereabouts is etcdmember.Membership.Whereabouts, for a cluster with embedded etcd.
func (s *Session) EtcdWhereabouts() *etcdmember.Whereabouts { return s.member.Whereabouts() }

// EtcdIsCurrent is false until the node's etcd member has taken up new CAs.
func (s *Session) EtcdIsCurrent() bool { return s.member == nil || s.member.TrustsCurrentCAs() }

// Host is the address of this machine that the other nodes see, or "" if the node was told
// where etcd is.
func (s *Session) Host() string { return s.listenOn }

// Record is what is known of the cluster's etcd now, if there is a Host.
func (s *Session) Record() etcdmember.Record {
	record, _ := s.member.Record()
	return record
}

// OtherClusters returns a function that lists other clusters of the same name on the network,
// or nil if the node does not listen for them.
func (s *Session) OtherClusters() func() any {
	if s.answerer == nil {
		return nil
	}
	return func() any { return s.answerer.Others() }
}

// Run maintains the etcd member and answers other nodes until ctx ends, or the member fails.
func (s *Session) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	if s.answerer != nil {
		wg.Go(func() { s.answerer.Run(ctx) })
	}
	if s.member != nil && s.Record().OwnEtcd {
		if err := s.member.Run(ctx); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return nil
}

// Announce lets others find the cluster through a node.
func (s *Session) Announce(n Node) {
	s.node.Store(&n)
	if s.member != nil {
		if err := s.member.Identified(n.ClusterID()); err != nil {
			jobs.StateFile.Report(s.opts.Board, s, jobs.Failure{Err: err, Retry: func() error { return s.member.Identified(n.ClusterID()) }})
			s.opts.Logger.Warn("cannot save the cluster membership", "err", err)
		}
	}
	http, err := n.HTTPAdvertised()
	if err != nil {
		s.opts.Logger.Warn("cannot announce this node's HTTP address", "err", err)
	} else if s.answerer != nil {
		s.answerer.Serve(n.ClusterID(), http)
	}
}

// Close stops the etcd member.
func (s *Session) Close() error {
	if s.member == nil {
		return nil
	}
	return s.member.Close()
}

// retired is what decommissions mean for etcd's members.
func (s *Session) retired() (leave bool, members []string) {
	if n := s.node.Load(); n != nil {
		return (*n).EtcdMembers()
	}
	return false, nil
}

// etcdID is the cluster id of the etcd that the node knows.
func (s *Session) etcdID() uint64 {
	if n := s.node.Load(); n != nil {
		return (*n).EtcdID()
	}
	return s.lastEtcd
}

// level is the cluster's feature level, or 0 until the node is ready.
func (s *Session) level() int {
	if n := s.node.Load(); n != nil {
		return (*n).FeatureLevel()
	}
	return 0
}

// registered is the node's id, or 0 until etcd knows that this process has it.
func (s *Session) registered() int32 {
	if n := s.node.Load(); n != nil && (*n).Registered() {
		return (*n).ID()
	}
	return 0
}

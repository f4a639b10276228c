package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/etcd/etcdclient"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	wanted         = 3 // members of an etcd that the nodes run themselves
	requestTimeout = 5 * time.Second
	dialTimeout    = 3 * time.Second
	// stopGrace is how long a stopping member lets requests finish. etcd itself would wait 7 s for
	// the other nodes' watches, which never end.
	stopGrace = time.Second
)

// Config of a Membership. All but Logger are required.
type Config struct {
	FS      vfs.FS
	DataDir string
	Cluster string
	// ClientPort and PeerPort are etcd's, on the host that is given to Listen.
	ClientPort, PeerPort int
	// Prefix is what the keys of raftsman begin with; the lock's begin with it and
	// "-etcd", which no node reads.
	Prefix string
	Logger *slog.Logger
	Board  *jobs.Board
	// OnFatal is described at NewLog.
	OnFatal func(error)
	// Retired says what operators want: whether this node is to have no member, and the
	// names of members whose nodes are denied, or decommissioned and hold nothing any more. nil:
	// nothing. It must not block.
	Retired func() (leave bool, members []string)
	// EtcdID is the cluster id of the etcd that the node's metadata is from; 0 when it has
	// none yet. nil: always. It must not block.
	EtcdID func() uint64
	// Node is the node's id as long as it is registered with it; 0 when it is not. nil:
	// always. It must not block.
	Node func() int32
	// Level is the cluster's feature level; 0 when it is not known yet. nil: the highest. It must not block.
	Level func() int
	// AskSeeds returns the members of those Seeds that belong to this cluster. It is nil without seeds.
	AskSeeds func(context.Context) []Whereabouts
	Seeds    string
}

// Membership of a node in a cluster: its record, and its etcd member if it has one.
type Membership struct {
	cfg      Config
	log      *slog.Logger
	dir      *Dir
	host     string
	hostName string // see Record.HostName
	process  string // a random id

	tls        *TLS        // nil: none; set before Run
	peerTLS    atomic.Bool // see Record.PeerTLS
	portsTaken atomic.Bool // at the last attempt to become a member
	lags       atomic.Bool // see watchLag
	published  uint64      // Record.Starts as it is in etcd; belongs to Run
	distrusted time.Time   // when rejoin last warned; belongs to Run

	mu         sync.Mutex
	record     Record
	known      bool // the record is of a cluster
	etcd       *embed.Etcd
	closePeers func()
	servers    []*grpc.Server // of etcd's client port
	trusted    []byte         // the CAs that etcd was started with
}

// Open locks the data directory and reads what it belongs to.
func Open(cfg Config) (*Membership, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	dir, record, err := OpenDir(cfg.FS, cfg.DataDir)
	if err != nil {
		return nil, err
	}
	m := &Membership{cfg: cfg, log: cfg.Logger, dir: dir, process: uuid.New().String()}
	if record != nil {
		if record.Cluster != cfg.Cluster {
			return nil, errors.Join(fmt.Errorf("data directory %s belongs to the cluster named %q, and --cluster says %q", cfg.DataDir, record.Cluster, cfg.Cluster), dir.Close())
		}
		m.record, m.known, m.host, m.hostName = *record, true, record.Host, record.HostName
	}
	return m, nil
}

// Record is what is known, if anything is.
func (m *Membership) Record() (r Record, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r = m.record
	r.Endpoints = slices.Clone(r.Endpoints)
	return r, m.known
}

// Joined notes the cluster that was found.
func (m *Membership) Joined(clusterID string, ownEtcd bool, endpoints []string) error {
	return m.update(func(r *Record) {
		*r = Record{State: stateOpen, Cluster: m.cfg.Cluster, ClusterID: clusterID, OwnEtcd: ownEtcd, Endpoints: endpoints, Host: m.host}
	})
}

// update changes the record on disk, and then here.
func (m *Membership) update(change func(r *Record)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.record
	r.Endpoints = slices.Clone(r.Endpoints)
	change(&r)
	r.PeerTLS, r.HostName = m.peerTLS.Load(), m.hostName
	if m.known && reflect.DeepEqual(r, m.record) {
		return nil
	}
	if err := m.dir.save(r); err != nil {
		return err
	}
	m.record, m.known = r, true
	return nil
}

// Identified notes the id that the cluster was found to have.
func (m *Membership) Identified(clusterID string) error {
	return m.update(func(r *Record) { r.ClusterID = clusterID })
}

// Make makes a cluster's etcd, of one member. Nobody is told of it.
func (m *Membership) Make(ctx context.Context) error {
	name := newName()
	err := m.update(func(r *Record) {
		client := m.bound(m.clientURL())
		*r = Record{State: stateMaking, Cluster: m.cfg.Cluster, OwnEtcd: true, Endpoints: []string{client.String()}, Member: name, Token: uuid.New().String(), Host: m.host}
	})
	if err != nil {
		return err
	}
	peer := m.peerURL()
	if err := m.start(embed.ClusterStateFlagNew, name+"="+peer.String()); err != nil {
		return errors.Join(err, m.forget())
	}
	select {
	case <-m.etcd.Server.ReadyNotify():
		return nil
	case err = <-m.etcd.Err():
	case <-ctx.Done():
		err = ctx.Err()
	}
	m.stop()
	return errors.Join(fmt.Errorf("start etcd: %w", err), m.forget())
}

// Open writes down that the cluster is there.
func (m *Membership) Open() error {
	return m.update(func(r *Record) { r.State = stateOpen })
}

// Discard removes what Make has made, open or not. Somebody who has written to it all the same
// must have come by a way of his own, and keeps it.
func (m *Membership) Discard() error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	cli, err := m.client()
	if err != nil {
		return err
	}
	resp, err := cli.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly())
	err = errors.Join(err, cli.Close())
	if err != nil {
		return fmt.Errorf("check whether the new etcd is empty: %w", err)
	}
	if resp.Header.Revision > 1 {
		return fmt.Errorf("the new etcd in %s was written to before it was opened, and is not removed: check its contents", m.cfg.DataDir)
	}
	// A crash half way must not leave a cluster that is open and has no etcd.
	if err := m.update(func(r *Record) { r.State = stateMaking }); err != nil {
		return err
	}
	m.stop()
	return m.forget()
}

func (m *Membership) forget() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.record, m.known = Record{}, false
	return m.dir.clear()
}

// Restart starts the member again that the directory has, and does not wait until
// it is of use: that may take other nodes. It refuses a copy of a data directory
// whose member runs where it did: two of them would vote twice.
func (m *Membership) Restart(ctx context.Context) error { return m.restart(ctx, nil) }

// restart also asks some endpoints that the record lacks.
func (m *Membership) restart(ctx context.Context, witnesses []string) error {
	r, known := m.Record()
	if !known {
		return nil
	}
	if r.Member == "" && r.Former != "" && m.dir.hasEtcd() && !m.removed(ctx, r.Former) { // as after a disk that was mounted late
		if err := m.update(func(r *Record) { r.Member, r.Former = r.Former, "" }); err != nil {
			return err
		}
		r, _ = m.Record()
	}
	if r.Member == "" {
		return m.update(func(r *Record) { r.Host = m.host })
	}
	r.Endpoints = append(r.Endpoints, witnesses...)
	others := m.askOthers(ctx, r)
	former := slices.DeleteFunc(r.Endpoints, func(e string) bool {
		u, err := url.Parse(e)
		return err != nil || u.Hostname() != r.Host && u.Hostname() != r.HostName
	})
	for _, t := range others { // a copy may have taken the member elsewhere
		former = append(former, t.clientURLs...)
	}
	slices.Sort(former)
	if at := m.runsAt(ctx, dialTimeout, r.Member, slices.Compact(former)); at != "" {
		return fmt.Errorf("data directory %s is a copy: its etcd member, %s, runs at %s; stop that node, or start this one with an empty directory", m.cfg.DataDir, r.Member, at)
	}
	if slices.ContainsFunc(others, func(t testimony) bool { return t.removed }) && m.dir.hasEtcd() {
		m.log.Warn("this node's etcd member was removed; continuing without it", "member", r.Member, "kept", rolledBackDir)
		if err := m.dir.setAside(); err != nil {
			return fmt.Errorf("quarantine the removed etcd member: %w", err)
		}
	}
	if why := m.rolledBack(r, others); why != "" && m.dir.hasEtcd() {
		m.log.Error("this node's etcd member was rolled back; replacing it", "member", r.Member, "because", why, "kept", rolledBackDir)
		if err := m.dir.setAside(); err != nil {
			return fmt.Errorf("quarantine the rolled-back etcd member: %w", err)
		}
	}
	if !m.dir.hasEtcd() {
		m.log.Warn("this node's etcd member has no data; it is replaced when the other members respond", "member", r.Member)
		return m.update(func(r *Record) { r.Member, r.Former = "", r.Member })
	}
	if err := m.update(func(r *Record) { r.Starts++ }); err != nil {
		return err
	}
	peer := m.peerURL()
	if err := m.start(embed.ClusterStateFlagExisting, r.Member+"="+peer.String()); err != nil {
		return err
	}
	return m.update(func(r *Record) {
		r.Host = m.host
		// The only member is reached nowhere else, and nobody else can say where it is now.
		if all := m.etcd.Server.Cluster().Members(); len(all) == 1 && all[0].ID == m.etcd.Server.MemberID() {
			client := m.bound(m.clientURL())
			r.Endpoints = []string{client.String()}
		}
	})
}

// removed says whether etcd answers, and has no such member any more. Where it can't answer
// without this one, it has.
func (m *Membership) removed(ctx context.Context, name string) bool {
	cli, err := m.client()
	if err != nil {
		return false
	}
	defer cli.Close()
	ctx, cancel := dial.WithTimeout(ctx, dialTimeout)
	defer cancel()
	list, err := m.list(ctx, cli)
	return err == nil && find(list.Members, name, "") == nil
}

// start runs the member that the record names.
func (m *Membership) start(state, initial string) error {
	if err := m.portsFree(); err != nil {
		return err
	}
	client, peer := m.clientURL(), m.peerURL()
	r, _ := m.Record()
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = r.Member, m.dir.etcd()
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{m.bound(client)}, []url.URL{client}
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = []url.URL{m.bound(peer)}, []url.URL{peer}
	cfg.InitialCluster, cfg.ClusterState, cfg.InitialClusterToken = initial, state, r.Token
	cfg.AutoCompactionMode, cfg.AutoCompactionRetention = embed.CompactorModePeriodic, "1h"
	// By default etcd keeps its last 5,000 changes in memory, and five log files of 64 MB. A node's
	// status alone can have 32 KiB, and the member shares the node's memory and volume.
	cfg.SnapshotCount, cfg.SnapshotCatchUpEntries, cfg.MaxWalFiles = 1000, 1000, 2
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(NewLog(m.log, m.cfg.OnFatal))
	cfg.ServiceRegister = func(s *grpc.Server) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.servers = append(m.servers, s)
	}
	RefuseWebPages(cfg)
	var trusted []byte
	if m.tls != nil {
		m.tls.Apply(cfg)
		trusted, _ = os.ReadFile(m.tls.CA) // etcd reports an error
	}
	if err := HoldSoleVersion(cfg.Dir); err != nil {
		return err
	}
	e, closePeers, err := m.tls.startEtcd(cfg, m.level)
	if err != nil {
		return fmt.Errorf("start etcd on %s and %s: %w", client.Host, peer.Host, err)
	}
	m.mu.Lock()
	m.etcd, m.closePeers, m.trusted = e, closePeers, trusted
	m.mu.Unlock()
	return nil
}

func newName() string { return "raftsman-" + uuid.New().String()[:8] }

// stop ends the member, if it runs, and waits for its end.
func (m *Membership) stop() {
	m.mu.Lock()
	e, closePeers, servers := m.etcd, m.closePeers, m.servers
	m.etcd, m.closePeers, m.servers = nil, nil, nil
	m.mu.Unlock()
	if e == nil {
		return
	}
	cut := time.AfterFunc(stopGrace, func() {
		for _, s := range servers {
			s.Stop()
		}
	})
	defer cut.Stop()
	select {
	case <-e.Server.ReadyNotify():
	default:
		e.Server.HardStop() // Close would wait until the member has had a quorum
	}
	e.Close()
	closePeers()
}

// Close stops the member and unlocks the directory. Run has ended before.
func (m *Membership) Close() error {
	m.stop()
	return m.dir.Close()
}

// client makes a client of the cluster's etcd.
func (m *Membership) client() (*clientv3.Client, error) {
	r, _ := m.Record()
	return m.clientOf(r.Endpoints)
}

func (m *Membership) clientOf(endpoints []string) (*clientv3.Client, error) {
	return etcdclient.New(clientv3.Config{
		Endpoints: endpoints, DialTimeout: dialTimeout, DialKeepAliveTime: dialTimeout, DialKeepAliveTimeout: dialTimeout, Logger: zap.NewNop(),
		DialOptions: m.tls.DialOptions(nil),
	}, upkeepEvery)
}

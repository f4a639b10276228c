// Package node is one raftsman node, for the binary and for programs that
// embed it. It is the only place where the parts are put together.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/bootstrap/registration"
	"github.com/raftsman/raftsman/internal/bootstrap/resources"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/clustertime"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/model/hostlimit"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Node is one member of a cluster.
type Node struct {
	cfg     Config
	log     *slog.Logger
	now     func() time.Time   // the node's own clock
	clock   *clustertime.Clock // for times that are stored, and for deletions by age
	started time.Time
	volume  resources.Volume // of the data directory
	metrics *registry        // of the parts that do not unregister their own
	changes *peers.Notifier
	turns   *watchdog.Watchdog
	budgets budgets
	clients *fair.Table
	files   *vfs.Watched // the same as cfg.FS

	// In the order in which they are built.
	dir  *datadir.Dir
	disk *datadir.Disk // nil without Config.WALDir
	listeners
	metadata
	security
	core
	servers

	hostLimits hostlimit.Limits

	lifecycle
	readyState
	scan chan struct{} // the replicas are to be looked at, though the view did not change
}

// New checks the configuration, locks the data directory and takes the ports.
// Everything else happens in Run.
func New(cfg Config) (_ *Node, err error) {
	cfg.setDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := cfg.refuseAnonymousEtcdAtFirst(context.Background()); err != nil {
		return nil, err
	}
	cfg.board = cmp.Or(cfg.board, new(jobs.Board))
	n := &Node{
		cfg: cfg, log: cfg.Logger, now: cfg.Clock, started: cfg.Clock(), metrics: &registry{Registerer: cfg.Registerer},
		changes: new(peers.Notifier), turns: new(watchdog.Watchdog), scan: make(chan struct{}, 1),
		volume: resources.FindVolume(cfg.FS, cfg.DataDir), clock: clustertime.New(cfg.Clock, cfg.Logger),
	}
	n.built = make(chan struct{})
	n.ready, n.fatal, n.ended, n.hurry = make(chan struct{}), make(chan error, 1), make(chan struct{}), make(chan struct{})
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	n.onClose("metrics", n.metrics.unregisterAll)
	if err := n.openBudgets(); err != nil {
		return nil, err
	}
	if err := n.countSyncs(); err != nil {
		return nil, err
	}
	if n.dir, err = datadir.Open(n.cfg.FS, cfg.DataDir, cfg.RaftStore); err != nil {
		return nil, err
	}
	n.onClose("data directory", n.dir.Close)
	if n.dir.Corrupt != nil {
		n.log.Warn("identity.json was corrupt and is rewritten from the stores", "file", n.dir.Corrupt.File, "err", n.dir.Corrupt, "identity", n.dir.ID.String())
	}
	if cfg.NodeID != 0 && n.dir.Claimed && n.dir.ID.NodeID != cfg.NodeID {
		return nil, fmt.Errorf("data directory %s belongs to node %d, and --node-id says %d: use the directory of that node, or an empty one", cfg.DataDir, n.dir.ID.NodeID, cfg.NodeID)
	}
	if err := n.openWALDir(); err != nil {
		return nil, err
	}
	if err := n.openCredentials(); err != nil {
		return nil, err
	}
	if err := n.listen(); err != nil {
		return nil, err
	}
	return n, nil
}

// ID is the node's id, 0 while a new node waits for etcd to hand one out.
func (n *Node) ID() int32 { return n.dir.ID.NodeID }

// ClusterID is the id of the node's cluster, once it is Ready.
func (n *Node) ClusterID() string { return n.dir.ID.ClusterID }

// EtcdID is the cluster id of the etcd that the node's metadata is from; 0 when it has
// none. It is called once the node is ready.
func (n *Node) EtcdID() uint64 { return n.store.View().EtcdClusterID }

// FeatureLevel is the cluster's feature level, as far as the node knows it.
func (n *Node) FeatureLevel() int { return n.store.View().Level.Level }

// EtcdMembers says what decommissions mean for an etcd that the nodes run themselves:
// whether this node is to have no member of it, and the names of the members of
// decommissioned nodes that hold nothing any more, its own perhaps, and of other nodes in
// the deny file. It is called once the node is ready.
func (n *Node) EtcdMembers() (leave bool, retired []string) {
	v := n.store.View()
	if v.Source != cluster.SourceEtcd || v.Frozen != "" {
		return false, nil
	}
	met, self := n.peers.All(), n.self()
	leave, retired = registration.RetiredMembers(v, met, self)
	denied := func(node int32) bool { return n.gate.Bans(pki.NodeIdentity(node).Principal()) }
	return leave, append(retired, registration.DeniedMembers(met, self, denied)...)
}

// Registered says whether the node has a session in etcd now.
func (n *Node) Registered() bool {
	select {
	case <-n.built:
		return n.registrar.Registered()
	default:
		return false
	}
}

// Reaches says whether the node knows of count nodes, a winner among them, and
// can reach them all.
func (n *Node) Reaches(count int) bool {
	select {
	case <-n.ready:
	default:
		return false
	}
	b := n.broker
	return len(b.Brokers(n.kafkaLns[0].Name)) >= count && len(n.store.View().Nodes) >= count && b.ControllerID() > 0
}

// Status is one line for people about what the node does.
func (n *Node) Status() string {
	select {
	case <-n.ready:
	default:
		return "not ready yet"
	}
	line := fmt.Sprintf("node %d leads %d partitions and holds %d replicas", n.ID(), n.leaders.Count(), n.replicas.Count())
	if err := n.availability(); err != nil {
		line += "; not ready: " + err.Error()
	} else if err := n.monitor.SpaceError(); err != nil {
		line += "; " + err.Error()
	}
	if !n.store.Connected() {
		line += "; etcd is unreachable"
	}
	return line
}

// Alive says which of the node's own loops have stopped, or nil. A node that is not
// alive does not get well by itself: it has to be started again. A disk that hangs
// is none of the reasons, for the node goes on when the disk does; nor is a shortage of descriptors, or etcd.
// It does not block.
func (n *Node) Alive() error {
	select {
	case <-n.built:
	default:
		return nil // no loop runs yet
	}
	return n.turns.Check(n.monitor.Stalled() || n.files.Shortage() != nil)
}

package node

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/bootstrap/registration"
	"github.com/raftsman/raftsman/internal/bootstrap/resources"
	"github.com/raftsman/raftsman/internal/broker"
	"github.com/raftsman/raftsman/internal/broker/lag"
	"github.com/raftsman/raftsman/internal/broker/producerid"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/clientlist"
	"github.com/raftsman/raftsman/internal/cluster/controller"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/transactions"
	"github.com/raftsman/raftsman/internal/delivery"
	"github.com/raftsman/raftsman/internal/delivery/deadletter"
	"github.com/raftsman/raftsman/internal/mirror"
	"github.com/raftsman/raftsman/internal/mirror/copier"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/registry/validation"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/internal/replica/leadership"
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/rollback"
	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/replica/tierstore"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/pkg/election"
	"github.com/raftsman/raftsman/pkg/replication"
)

// core is everything that needs the node's identity, in the order in which it is built.
type core struct {
	disks      *nodehealth.Disks
	tierStore  *tierstore.Service
	tiering    *tiering.Service
	storeMeter *tiering.Meter

	peers    *peers.Directory
	replicas *replica.Manager
	host     *replication.Host
	verifier *peers.Liveness
	leaders  *peers.Leaders

	integrity *integrity.Service
	compactor *replica.Compactor
	freer     *replica.Remover
	reporter  *replica.Reporter
	rollbacks *rollback.Watcher
	handover  *leadership.Balancer
	monitor   *nodehealth.Monitor

	shareConfigs atomic.Pointer[shareConfigs]
	delivery     *delivery.Service
	deadLetters  *deadletter.Writer
	producerIDs  *producerid.Allocator
	groups       *coordinator.Manager
	transactions *transactions.Manager
	broker       *broker.Broker
	admin        *admin.Service
	clientList   *clientlist.Cluster
	schemaPeers  *validation.Peers
	lag          *lag.Monitor
	copier       *copier.Copier
	mirrors      *mirror.Service
	registrar    *registration.Registrar

	load             registration.WriteRate
	partitionMetrics *partition.Metrics
}

// openCore builds the core and starts the network between the nodes. With strict, one replica
// that has lost its manifest is an error too.
func (n *Node) openCore(strict bool) error {
	for _, step := range []func() error{
		n.openDisks, n.openTiering, func() error { return n.openReplication(strict) }, n.openReplicas, n.openSupervision, n.openShares, n.openServices, n.openMirrors,
		n.openClientList, n.listenForSchemas,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	n.host.Net().Watch(func(ev raftnet.PeerEvent) {
		if ev.Up {
			n.clock.CompareSoon()
			n.reporter.SendAll(ev.Node)
		} else {
			n.verifier.NoteLoss()
			n.monitor.PeerLost(ev.Node)
		}
		n.wake()
	})
	return n.host.Start() // all handlers are registered
}

// openReplication finds the replicas, and opens the write-ahead log and the network.
func (n *Node) openReplication(strict bool) (err error) {
	c, id, memory, cores := &n.cfg, n.dir.ID, n.cfg.memory(), n.cfg.cores()
	n.log.Info("limits", "memory", c.MemoryLimit, "max_replicas", c.MaxReplicas, "wal_size_limit", c.WAL.SizeLimit,
		"wal_file_size", c.WAL.FileSize, "min_free_disk", c.MinFreeDisk, "segment_bytes", c.SegmentBytes,
		"segment_writers", cores.SegmentWriters(), "compactors", cores.Compactors(), "uploaders", cores.Uploaders(), "peer_connections", cores.PeerConnections())
	if c.RaftStore == RaftStoreBoltDB && c.WALMaxAge > 0 {
		n.log.Warn("--wal-max-age has no effect with --raft-store boltdb: deleted records can stay in boltdb/",
			"do", "use nodes with --raft-store wal if erasure has a deadline; otherwise set --wal-max-age 0")
	}
	walDir, err := n.dir.PlaceWAL(n.log)
	if err != nil {
		return err
	}
	n.peers = peers.NewDirectory(peers.Options{Self: id.NodeID, FS: c.FS, DataDir: c.DataDir, Logger: n.log, Board: c.board, Registration: n.self, Changed: n.wake})
	savedTime := n.peers.Load()
	n.peers.Update(n.store.View())
	n.replicas, err = replica.NewManager(replica.Options{
		FS: c.FS, Dir: n.dir.Path("partitions"), Self: id.NodeID, Incarnation: id.Incarnation, Static: staticConfig(c),
		MaxBatch: c.maxBatch(), MaxReplicas: c.MaxReplicas, Upkeep: c.UpkeepInterval, Logger: n.log, Board: c.board, Now: n.clock.Now, Time: n.clock,
		View: n.store.View, SaveView: n.store.Save, Met: n.peers.All, OnStatus: n.onStatus, OnShardStatus: n.onShardStatus, OnOpened: n.changes.Notify, Rescan: n.rescan, Locate: n.peers.Locate,
		InternalSegments: map[string]int64{coordinator.OffsetsTopic: n.volume.InternalSegment(), transactions.StateTopic: n.volume.InternalSegment()},
		Space:            func(g *replication.Group) partition.Space { return n.monitor.Space(g) },
		Led: func(id cluster.RaftGroupID) bool {
			l, ok := n.leaders.OfRaftGroup(id)
			return ok && n.peers.Alive(l.Node)
		},
		OnStep: func() { n.turns.Beat("reconcile", watchdog.ReconcileTimeout) },
	})
	if err != nil {
		return datadir.WithRemedy(err)
	}
	n.disks.Data.Stored = n.replicas.Stored
	n.host, err = replication.Open(replication.Config{
		Dir: c.DataDir, ClusterID: id.ClusterID, NodeID: id.NodeID, Incarnation: id.Incarnation, RefuseLost: strict,
		WALDir: walDir, WALMaxAge: c.WALMaxAge, DataDisk: n.dataDisk(), Space: n.disks, PeerConnections: cores.PeerConnections(),
		Store: c.RaftStore, Listener: n.peerLn, Dial: c.Dial, Resolver: n.peers,
		HeartbeatTimeout: c.HeartbeatTimeout, ElectionTimeout: c.ElectionTimeout, LeaderLease: c.LeaderLease,
		WALFileSize: c.WAL.FileSize, WALSizeLimit: c.WAL.SizeLimit, WALGrows: c.walGrows, WALSparse: c.WAL.Sparse,
		WALCacheBytes: memory.LogCache(), InboxBytes: memory.Replication(),
		CatchUpRate: c.CatchUpRate, CatchUps: c.CatchUpConcurrency, MoveRate: c.RebalanceRate,
		OnFatal: n.logFailed, FS: c.FS, Logger: n.log, Board: c.board, Registerer: c.Registerer,
	})
	if err != nil {
		return datadir.WithRemedy(err)
	}
	net := n.host.Net()
	net.SetLevel(n.store.View().Level.Level)
	n.guard.Attach(net)
	n.peers.Attach(net)
	n.clock.Attach(net, n.peers, savedTime)
	n.verifier = peers.NewLiveness(net)
	n.onStop("liveness checks", quietly(n.verifier.Wait))
	n.onStop("replication", n.host.Close)
	n.leaders = peers.NewLeaders(id.NodeID, n.peers.Peers, net, n.wakeFor, n.log)
	n.leaders.Listen(net)
	n.onStop("leaders", n.leaders.Close)
	return nil
}

// openReplicas builds what writes, repairs, compacts and removes the replicas' segments.
func (n *Node) openReplicas() (err error) {
	c, memory, files := &n.cfg, n.cfg.memory(), openDescriptors()
	if files < resources.FewOpenFiles {
		n.log.Warn("the limit of open files is low", "do", "raise it (LimitNOFILE= of a systemd unit, ulimit -n)", "limit", int(files), "connections_of_clients", files.clients())
	}
	opts := seglog.WriterOptions{Logger: n.log, FS: c.FS, Dir: n.dir.Path(), Ledger: n.disks.Data, Workers: c.cores().SegmentWriters(),
		TailBytes: memory.Tails(), IndexCacheBytes: memory.IndexCache(), Scheduler: n.disks.Scheduler()}
	files.segments(&opts)
	writer := seglog.NewWriter(opts)
	n.onClose("segment writer", writer.Close)
	if n.partitionMetrics, err = partition.NewMetrics(n.metrics, c.MetricsTopics); err != nil {
		return err
	}
	if n.integrity, err = integrity.New(integrity.Options{
		Self: n.ID(), CatchUpRate: c.CatchUpRate, ScrubRate: c.ScrubRate, ScrubPause: c.ScrubPause, CompactionMemory: c.CompactionMemory,
		Registerer: n.metrics, Store: n.store, Host: n.host, Peers: n.peers, Replicas: n.replicas, Logger: n.log, Board: c.board, Now: n.now, CheckLogs: n.checkLogs,
		Tiering: n.tiering, Ledger: n.disks.Data, Scheduler: n.disks.Scheduler(), LostLog: n.lostLog,
	}); err != nil {
		return err
	}
	compactors := c.cores().Compactors()
	if n.compactor, err = replica.NewCompactor(replica.CompactorOptions{
		Workers: compactors, Scheduler: n.disks.Scheduler(), LowSpace: func() bool { return n.monitor.Room() < 2*int64(compactors)*c.SegmentBytes },
		CompactionRate: c.CompactionRate, CompactionMemory: c.CompactionMemory, Registerer: n.metrics, Replicas: n.replicas, Logger: n.log, Board: c.board,
	}); err != nil {
		return err
	}
	if n.freer, err = replica.NewRemover(replica.RemoverOptions{
		Registerer: n.metrics, Store: n.store, Host: n.host, Peers: n.peers, Leaders: n.leaders, Replicas: n.replicas, Logger: n.log,
		Wake: n.wake, Rescan: n.rescan,
	}); err != nil {
		return err
	}
	n.replicas.Attach(replica.Services{
		Host: n.host, Segments: seglog.Options{FS: c.FS, Logger: n.log, Board: c.board, Writer: writer, OnFatal: n.diskFailed}, Metrics: n.partitionMetrics,
		Corrupt: n.integrity.ReportCorrupt, Compact: n.compactor.Add, Compacted: n.integrity.CompactedAt, Producers: n.budgets.producers, Shares: n.budgets.shares, Remote: n.tiering,
	})
	n.onStop("replicas", n.replicas.Close)
	return n.dir.Initialized(c.RaftStore)
}

// openSupervision builds what watches the replicas and the disk, and moves leaderships.
func (n *Node) openSupervision() (err error) {
	c := &n.cfg
	n.reporter = replica.NewReporter(replica.ReporterOptions{
		Self: n.ID(), Store: n.store, Host: n.host, Peers: n.peers, Leaders: n.leaders, Replicas: n.replicas, Watchdog: n.turns,
		IsCorrupt: n.integrity.IsCorrupt, Rescan: n.rescan, Cores: int(n.cfg.cores()),
	})
	n.rollbacks = rollback.New(rollback.Options{
		Self: n.ID(), RebuildTimeout: c.RebuildTimeout, HadView: n.hadView, Store: n.store, Host: n.host, Peers: n.peers, Replicas: n.replicas,
		Logger: n.log, Now: n.now, ReportSoon: n.reportSoon,
	})
	n.handover = leadership.New(leadership.Options{
		Self: n.ID(), LeaderReturnDelay: c.LeaderReturnDelay, DrainTimeout: c.DrainTimeout,
		Store: n.store, Host: n.host, Peers: n.peers, Leaders: n.leaders, Liveness: n.verifier, Replicas: n.replicas, Logger: n.log, Changed: n.wake,
		IsCorrupt: n.integrity.IsCorrupt,
	})
	n.monitor, err = nodehealth.New(nodehealth.Options{
		Self: n.ID(), FS: c.FS, DataDir: c.DataDir, Disks: n.disks, SlowDiskRecovery: c.SlowDiskRecovery, SessionTTL: c.SessionTTL, Clock: n.clock, EtcdFaults: n.etcdFaults,
		Registerer: n.metrics, Store: n.store, Host: n.host, Peers: n.peers, Leaders: n.leaders, Replicas: n.replicas,
		Changes: n.changes, Watchdog: n.turns, Logger: n.log, Board: c.board, Readiness: n.readiness, EtcdState: c.etcdState,
		WALDir: c.WALDir, DataStalled: n.disk.Stalled, Tiering: n.tiering, StoreMeter: n.storeMeter,
		OnFull:       func(is bool) { n.handover.Exclude(leadership.DiskFull, is) },
		ProbeStore:   n.tierStore.Access,
		CompareStore: n.tierStore.Compare,
		OnSlow:       func(is bool) { n.handover.Exclude(leadership.DiskSlow, is) },
		Reclaim:      func() { n.rebuilder.Reclaim(n.admin.ReachedSnapshot) },
	})
	n.handover.Attach(n.monitor)
	return err
}

// openServices builds what answers clients, operators and etcd.
func (n *Node) openServices() (err error) {
	c := &n.cfg
	n.producerIDs = producerid.New(producerid.Options{
		FS: c.FS, DataDir: c.DataDir, Identity: n.dir.ID, Store: n.store, Logger: n.log, Board: c.board,
		Rollback: func() uint64 { id, _ := n.host.Rollback(); return id },
	})
	n.onClose("producer ids", quietly(n.producerIDs.Close))
	if n.groups, err = coordinator.NewManager(coordinator.ManagerOptions{
		Self: n.ID(), Registerer: n.metrics, Store: n.store, Host: n.host, Leaders: n.leaders, Replicas: n.replicas, Changes: n.changes,
		Logger: n.log, Board: c.board, Now: n.clock.Now, Budget: n.budgets.groups,
		ConfigOf:    n.groupConfig,
		ShareReport: n.shareReport,
		ShareLag:    n.shareLag,
		CreateTopic: func(ctx context.Context) error { return n.broker.CreateInternalTopic(ctx, coordinator.OffsetsTopic) },
	}); err != nil {
		return err
	}
	if n.transactions, err = transactions.NewManager(transactions.ManagerOptions{
		Self: n.ID(), Registerer: n.metrics, Store: n.store, Net: n.host.Net(), Replicas: n.replicas, Groups: n.groups,
		Changes: n.changes, Logger: n.log, Board: c.board, Now: n.clock.Now, Reached: n.expiryTime("transactional.id.expiration.ms"),
		Config: n.transactionConfig, NewID: n.producerIDs.Take, Budget: n.budgets.transactions,
		CreateTopic: func(ctx context.Context) error { return n.broker.CreateInternalTopic(ctx, transactions.StateTopic) },
	}); err != nil {
		return err
	}
	counter := &broker.Counter{Self: n.ID(), Net: n.host.Net(), Store: n.store, Leaders: n.leaders, Replicas: n.replicas, Expiring: n.delivery.Expiring}
	counter.Listen()
	n.broker = broker.New(broker.Options{
		Self: n.ID(), Cluster: n.ClusterID(), Rack: c.Rack, FS: c.FS, DataDir: c.DataDir, Listeners: n.kafkaLns, MaxReplicasStrict: c.MaxReplicasStrict,
		Store: n.store, Peers: n.peers, Leaders: n.leaders, Liveness: n.verifier, Changes: n.changes, Replicas: n.replicas,
		Monitor: n.monitor, Groups: n.groups, Transactions: n.transactions, ProducerIDs: n.producerIDs, Logger: n.log,
		Revisions: peers.NewRevisions(n.ID(), n.host.Net(), n.store, n.peers.Peers), Counter: counter, Clients: n.clients,
	})
	n.onStop("broker", quietly(n.broker.Close))
	n.admin = admin.New(admin.Options{
		Self: n.ID(), ID: n.dir.ID, Cluster: c.Cluster, DataDir: c.DataDir, MinFreeDisk: c.MinFreeDisk, ReplicaRebuildDelay: c.ReplicaRebuildDelay,
		OwnEtcd: c.Etcd.Members != nil, OtherClusters: c.OtherClusters, Endpoints: n.etcd.Endpoints,
		Store: n.store, Host: n.host, Peers: n.peers, Replicas: n.replicas, Monitor: n.monitor, Broker: n.broker, ProducerIDs: n.producerIDs,
		Watchdog: n.turns, Logger: n.log, Now: n.now, Tiering: n.tiering,
	})
	n.registrar = registration.New(registration.Options{
		Self: n.ID(), SessionTTL: c.SessionTTL, Etcd: n.etcd.Client, Store: n.store, Guard: n.guard, Watchdog: n.turns, Logger: n.log,
		Registration: n.self, Status: n.status, Healthy: n.mayRenewLease, Lead: n.lead, OnSession: n.onSession, Board: c.board,
	})
	n.lag = lag.New(lag.Options{
		Self: n.ID(), MaxSeries: c.MetricsGroups, Net: n.host.Net(), Store: n.store, Leaders: n.leaders, Replicas: n.replicas, Groups: n.groups, Now: n.clock.Now,
		Delivery: n.delivery, Settings: n.shareSettings, Board: c.board,
	})
	return errors.Join(n.metrics.Register(n.lag), n.metrics.Register(newNodeMetrics(n)), n.registerTiering())
}

// mayRenewLease is false for a controller that cannot work. It may be unable to resign, but its lease expires.
func (n *Node) mayRenewLease() bool {
	return n.host.Healthy() && !(n.registrar.IsController() && n.monitor.HasBetterController())
}

// lead runs the controller.
func (n *Node) lead(ctx context.Context, l *election.Leadership) error {
	n.tierStore.Lead(l)
	stopMirrors := n.mirrors.Lead(ctx, l)
	defer stopMirrors()
	return controller.Run(ctx, l, n.store, controller.Options{
		RebuildDelay: n.cfg.ReplicaRebuildDelay, ShardsPerNode: n.cfg.shardsPerNode(), Time: n.clock.SystemBounds, Board: n.cfg.board,
		Moves: cmp.Or(n.cfg.RebalanceMoves, controller.DefaultMoves), ScaleMoves: n.cfg.RebalanceMoves == 0,
		Rate: cmp.Or(n.cfg.RebalanceRate, replication.MinAdaptiveMoveRate), AdaptiveRate: n.cfg.RebalanceRate == 0,
		SystemTopics: n.broker.SystemTopics, Met: n.peers.All, Purged: n.tierStore.Purged,
		StopObstacles: func(node int32) []health.Obstacle { return n.admin.StopObstacles(node, nil) },
	}, n.log)
}

// status is what the node tells etcd about its replicas.
func (n *Node) status(v *cluster.View) (s cluster.NodeStatus, newest int64) {
	s, newest = n.reporter.Status(v)
	s.RolledBack = n.rollbacks.Recovering()
	return s, newest
}

func (n *Node) onSession(begun bool) {
	if begun {
		n.producerIDs.Replenish(context.Background()) // while etcd is there
		n.checkReady()
	}
	n.wake()
}

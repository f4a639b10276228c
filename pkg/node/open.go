package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cluster/discovery"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/httpapi/rpc"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/tracing"
	"github.com/raftsman/raftsman/pkg/replication"
)

// openStores opens what needs an identity: the log, the groups' network, the
// replicas. With all, one replica that has lost its manifest is an error too.
func (n *Node) openStores(all bool) error {
	id, memory := n.dir.id, n.cfg.memory()
	n.log.Info("limits", "memory", n.cfg.MemoryLimit, "max_replicas", n.cfg.MaxReplicas, "wal_size_limit", n.cfg.WAL.SizeLimit,
		"wal_file_size", n.cfg.WAL.FileSize, "min_free_disk", n.cfg.MinFreeDisk, "segment_bytes", n.cfg.SegmentBytes)
	n.peers = newPeers(id.NodeID)
	n.loadPeers()
	n.peers.update(n.store.View())
	found := &replicas{
		fs: n.cfg.FS, dir: n.dir.path("partitions"), self: id.NodeID, incarnation: id.Incarnation,
		static: staticConfig(&n.cfg), maxBatch: n.cfg.maxBatch(), maxReplicas: n.cfg.MaxReplicas, met: n.peers.all,
		view:  n.store.View,
		level: func() int { return n.store.View().Level.Level },
		now:   n.now, log: n.log, onStatus: n.onStatus, found: n.changes.notify, rescan: n.rescan,
		stepped: func() { n.turns.turned("reconcile", reconcilePatience) },
		open:    make(map[uint64]*opened), of: make(map[partitionID][]*opened), busy: make(map[partitionID]bool), opens: make(map[partitionID]bool),
		fail: make(map[partitionID]time.Time), onDisk: make(map[uint64]replicaFile), standIn: make(map[uint64]int64),
		aside: make(map[uint64]bool), freed: make(map[partitionID]map[uint64]bool), retired: make(map[uint64]uint64),
	}
	err := found.scan()
	if err != nil {
		return withRemedy(err)
	}
	n.host, err = replication.Open(replication.Config{
		Dir: n.cfg.DataDir, ClusterID: id.ClusterID, NodeID: id.NodeID, Incarnation: id.Incarnation, RefuseLost: all,
		Store: n.cfg.RaftStore, Listener: n.peerLn, Dial: n.cfg.Dial, Resolver: n.peers,
		HeartbeatTimeout: n.cfg.HeartbeatTimeout, ElectionTimeout: n.cfg.ElectionTimeout, LeaderLease: n.cfg.LeaderLease,
		WALFileSize: n.cfg.WAL.FileSize, WALSizeLimit: n.cfg.WAL.SizeLimit,
		WALCacheBytes: memory.LogCache(), InboxBytes: memory.Replication(),
		CatchUpRate: n.cfg.CatchUpRate, CatchUps: n.cfg.CatchUpConcurrency, MoveRate: n.cfg.RebalanceRate,
		OnFatal: n.diskFailed, FS: n.cfg.FS, Logger: n.log, Registerer: n.cfg.Registerer,
	})
	if err != nil {
		return withRemedy(err)
	}
	n.onClose("replication", n.host.Close)
	n.host.Net().SetLevel(n.store.View().Level.Level)
	opts := seglog.WriterOptions{Logger: n.log, FS: n.cfg.FS, Dir: n.dir.path(), MinFree: n.cfg.MinFreeDisk,
		TailBytes: memory.Tails(), ReadCacheBytes: memory.ReadCache(), IndexCacheBytes: memory.IndexCache()}
	files := openDescriptors()
	if files < fewDescriptors {
		n.log.Warn("this process may have few files and connections open; raise the limit (LimitNOFILE= of a systemd unit, ulimit -n)", "limit", int(files), "connections_of_clients", files.clients())
	}
	files.segments(&opts)
	n.writer = seglog.NewWriter(opts)
	n.onClose("segment writer", n.writer.Close)
	n.leaders = newLeaders(id.NodeID, n.peers.Peers, func(to int32, msg []byte) { n.host.Net().Send(to, byte(kindLeaders), msg) }, n.wakeFor, n.log)
	n.onClose("leaders", n.leaders.close)
	found.host = n.host
	found.segments = seglog.Options{FS: n.cfg.FS, Logger: n.log, Writer: n.writer, OnFatal: n.diskFailed}
	n.replicas = found
	if n.mender, err = n.newMender(); err != nil {
		return err
	}
	n.replicas.damaged = n.mender.add
	if n.scrubber, err = n.newScrubber(); err != nil {
		return err
	}
	if n.compactor, err = n.newCompactor(); err != nil {
		return err
	}
	n.replicas.compact, n.replicas.askCompacted, n.replicas.upkeep = n.compactor.add, n.compactor.ask, n.cfg.UpkeepInterval
	if err := n.registerMetrics(); err != nil {
		return err
	}
	if err := n.registerSpace(); err != nil {
		return err
	}
	if err := n.registerSlowDisk(); err != nil {
		return err
	}
	if n.freer, err = n.newFreer(); err != nil {
		return err
	}
	if err := n.dir.initialized(n.cfg.RaftStore); err != nil {
		return err
	}
	n.onClose("replicas", n.replicas.close)
	n.producerIDs = &producerIDs{
		fs: n.cfg.FS, dir: n.cfg.DataDir, id: id, alloc: n.store.AllocProducerIDs, log: n.log, connected: n.store.Connected,
		rollback: func() uint64 { id, _ := n.host.Rollback(); return id },
	}
	n.producerIDs.load()
	n.onClose("producer ids", func() error { n.producerIDs.close(); return nil })
	if n.groups, err = newGroups(n); err != nil {
		return err
	}
	n.verifier = n.newVerifier()
	n.watchPeers()
	n.handleDigests()
	return n.host.Start()
}

// openDoors makes the servers that clients come to.
func (n *Node) openDoors() error {
	var err error
	if n.cfg.TraceEndpoint != "" {
		n.tracer, err = tracing.New(tracing.Config{
			Endpoint: n.cfg.TraceEndpoint, Sample: n.cfg.TraceSample, Cluster: n.cfg.Cluster, Node: n.ID(), Version: n.cfg.Version, Logger: n.log,
		})
		if err != nil {
			return err
		}
		n.onClose("traces", n.tracer.Close)
	}
	n.kafka, err = kafka.New(kafka.Options{
		Listeners: n.kafkaLns, Backend: backend{n}, Logger: n.log, Registerer: n.cfg.Registerer,
		RackAware: n.cfg.ReplicaSelector == ReadRack, LogRequests: n.cfg.LogRequests, Tracer: n.tracer, Synced: n.host.Synced,
		Limits: kafka.Limits{
			MaxConnections:   openDescriptors().clients(),
			MaxMessageBytes:  int(n.cfg.MessageMaxBytes),
			MaxRequestMemory: n.cfg.KafkaMaxRequestMemory, MaxResponseMemory: n.cfg.KafkaMaxResponseMemory,
		},
	})
	if err != nil {
		return err
	}
	if err := n.openForwarder(); err != nil {
		return err
	}
	if err := n.openHTTPGateway(); err != nil {
		return err
	}
	if err := n.openDashboard(); err != nil {
		return err
	}
	n.gateway, err = httpapi.New(httpapi.Options{
		Listener: n.httpLn, MaxConnections: openDescriptors().web(), Ready: n.readiness, Alive: n.Alive, ClusterJSON: n.clusterJSON, Evidence: n.evidence, Recovery: n.recovery(), Refiller: refiller{n}, Operator: operator{n}, Verify: n.verify,
		Probes:   httpapi.Probes{Leader: n.leaderProbe, Replica: n.replicaHealth},
		Gatherer: gatherer(n.cfg.Registerer), Registerer: n.cfg.Registerer, Pprof: n.cfg.PprofEnabled, Logger: n.log,
		LogLevel: n.cfg.LogLevel, LogRequests: n.cfg.LogRequests,
		Hosts: n.hosts(), Sign: n.sign, API: n.http.Handler(), APIPaths: rpc.Paths(), Dashboard: n.dashboard,
	})
	return err
}

// sign is the signature of an answer for one who knows the cluster's secret.
func (n *Node) sign(nonce string, body []byte) string {
	return discovery.Sign(n.cfg.Secret, nonce, body)
}

func gatherer(r prometheus.Registerer) prometheus.Gatherer {
	if g, ok := r.(prometheus.Gatherer); ok {
		return g
	}
	return prometheus.NewRegistry()
}

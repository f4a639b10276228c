package node

import (
	"runtime"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/bootstrap/registration"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
)

// nodeMetrics are what the node knows when it is asked: they cost nothing
// between scrapes. No label has a value for each partition, and only as many topics
// have one as Config.MetricsTopics says.
type nodeMetrics struct {
	n *Node

	build, info, clock                              *prometheus.Desc
	ready, draining                                 *prometheus.Desc
	winner, winnerKnown, terms                      *prometheus.Desc
	etcdConnected, etcdSession, frozen, applied     *prometheus.Desc
	nodes, retired, topics, partitions, offline     *prometheus.Desc
	replicas, led, underReplicated, moving, segment *prometheus.Desc
	topicSegment                                    *prometheus.Desc
	lagSeconds, lagEntries                          *prometheus.Desc
	shards, splits                                  *prometheus.Desc
	stuck, minFree, operations                      *prometheus.Desc
}

func newNodeMetrics(n *Node) *nodeMetrics {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("raftsman_"+name, help, labels, nil)
	}
	return &nodeMetrics{
		n:               n,
		build:           desc("build_info", "Always 1; the labels describe the build.", "version", "go_version"),
		info:            desc("node_info", "Always 1; the labels identify the node.", "cluster", "node", "rack"),
		clock:           desc("time_seconds", "The node's clock, in seconds since 1970."),
		ready:           desc("ready", "1 while /readyz succeeds."),
		draining:        desc("draining", "1 while the node gives up leadership: its disk is full or slow, it is drained, or it is stopping."),
		winner:          desc("winner", "1 while this node is the controller, which places and moves replicas."),
		winnerKnown:     desc("winner_known", "1 while this node knows a controller that responds."),
		terms:           desc("winner_terms_total", "Times that this node became the controller."),
		etcdConnected:   desc("etcd_connected", "1 while this node reaches etcd."),
		etcdSession:     desc("etcd_session", "1 while this node has a lease in etcd, and is registered."),
		applied:         desc("metadata_applied_revision", "The newest etcd revision that this node has acted on."),
		frozen:          desc("metadata_frozen", "1 while metadata changes are frozen because etcd lost or rolled back its data."),
		nodes:           desc("nodes", "Nodes that respond to this node's pings (up, including itself) and that do not (down), without retired ones.", "state"),
		retired:         desc("node_retired", "1 for each node that was decommissioned, holds nothing and is not registered: nothing is expected of it.", "node"),
		topics:          desc("topics", "Topics of the cluster."),
		partitions:      desc("partitions", "Partitions of the cluster."),
		shards:          desc("shards", "Shards of the cluster: raft groups that partitions share."),
		splits:          desc("shard_splits", "Splits and merges of shards that have not ended, in the whole cluster."),
		offline:         desc("partitions_offline", "Partitions of the cluster without a responding leader, as this node sees it."),
		replicas:        desc("replicas", "Replicas that are open on this node."),
		led:             desc("partitions_led", "Partitions that this node leads."),
		underReplicated: desc("partitions_under_replicated", "Partitions led here that have a replica that is down or is more than 10 s behind."),
		moving:          desc("partitions_moving", "Partitions led here whose members are being changed."),
		segment:         desc("segment_bytes", "Bytes of the records that this node stores."),
		topicSegment:    desc("topic_segment_bytes", "Of raftsman_segment_bytes, those of one topic.", "topic"),
		lagSeconds:      desc("follower_lag_seconds", "Largest time lag of a follower of the partitions led here. A few tenths of a second are normal.", "node"),
		lagEntries:      desc("follower_lag_entries", "Largest lag in raft entries of a follower of the partitions led here.", "node"),
		stuck:           desc("disk_stuck", "1 while an fsync of the write-ahead log does not return."),
		minFree:         desc("disk_min_free_bytes", "The value of --min-free-disk."),
		operations:      desc("operations", "Operations that wait or run, in the whole cluster.", "state"),
	}
}

// Describe implements prometheus.Collector.
func (m *nodeMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		m.build, m.info, m.clock, m.ready, m.draining, m.winner, m.winnerKnown, m.terms, m.etcdConnected, m.etcdSession, m.frozen, m.applied,
		m.nodes, m.retired, m.topics, m.partitions, m.offline, m.replicas, m.led, m.underReplicated, m.moving, m.segment, m.topicSegment,
		m.lagSeconds, m.lagEntries, m.stuck, m.minFree, m.operations, m.shards, m.splits,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *nodeMetrics) Collect(ch chan<- prometheus.Metric) {
	n, v := m.n, m.n.store.View()
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	flag := func(d *prometheus.Desc, on bool) {
		if on {
			gauge(d, 1)
		} else {
			gauge(d, 0)
		}
	}
	gauge(m.build, 1, n.cfg.Version, runtime.Version())
	gauge(m.info, 1, n.cfg.Cluster, strconv.Itoa(int(n.ID())), n.cfg.Rack)
	gauge(m.clock, float64(n.now().UnixNano())/1e9)
	flag(m.ready, n.availability() == nil)
	flag(m.draining, len(n.handover.Exclusions(v)) > 0)
	flag(m.winner, n.registrar.IsController())
	flag(m.winnerKnown, n.registrar.IsController() || v.Winner != nil && n.monitor.Serving(v.Winner.Node))
	ch <- prometheus.MustNewConstMetric(m.terms, prometheus.CounterValue, float64(n.registrar.Elections()))
	flag(m.etcdConnected, n.store.Connected())
	flag(m.etcdSession, n.registrar.Leased())
	flag(m.frozen, v.Frozen != "")
	gauge(m.applied, float64(n.applied.Load()))

	up, down, retired := 1, 0, registration.RetiredNodes(v)
	for id := range retired {
		gauge(m.retired, 1, strconv.Itoa(int(id)))
	}
	for _, peer := range n.peers.Peers() {
		switch {
		case retired[peer]:
			continue
		case n.peers.Alive(peer):
			up++
		default:
			down++
		}
		behind, entries := n.monitor.LagOf(peer)
		gauge(m.lagSeconds, behind.Seconds(), strconv.Itoa(int(peer)))
		gauge(m.lagEntries, float64(entries), strconv.Itoa(int(peer)))
	}
	gauge(m.nodes, float64(up), "up")
	gauge(m.nodes, float64(down), "down")
	m.collectPartitions(v, gauge)
	splits := 0
	for _, a := range v.Shards {
		if a.Split != nil {
			splits++
		}
	}
	gauge(m.shards, float64(len(v.Shards)))
	gauge(m.splits, float64(splits))
	flag(m.stuck, !n.host.Healthy())
	gauge(m.minFree, float64(max(n.cfg.MinFreeDisk, 0)))
	states := map[cluster.OpState]int{cluster.OpPending: 0, cluster.OpRunning: 0}
	for _, op := range v.Ops {
		if _, counts := states[op.State]; counts {
			states[op.State]++
		}
	}
	for state, count := range states {
		gauge(m.operations, float64(count), string(state))
	}
}

func (m *nodeMetrics) collectPartitions(v *cluster.View, gauge func(*prometheus.Desc, float64, ...string)) {
	n, b := m.n, m.n.broker
	partitions, offline := 0, 0
	for name, t := range v.Topics.All() {
		if partitions += int(t.Partitions); n.leaders.CountLed(t.ID, n.peers.Alive) == t.Partitions {
			continue
		}
		for i := range t.Partitions {
			id := peers.PartitionID{TopicID: t.ID, Index: i}
			if l, ok := n.leaders.Of(id); ok && n.peers.Alive(l.Node) {
				continue
			}
			if l, ok := b.Leader(v, name, id); !ok || l.Node == 0 {
				offline++
			}
		}
	}
	gauge(m.topics, float64(v.Topics.Len()))
	gauge(m.partitions, float64(partitions))
	gauge(m.offline, float64(offline))

	s, _ := n.reporter.Status(v)
	count := func(of map[string]map[int32][]int32) (c int) {
		for _, partitions := range of {
			c += len(partitions)
		}
		return c
	}
	moving := 0
	for _, partitions := range s.Moving {
		moving += len(partitions)
	}
	var bytes int64
	topics, last := make(map[string]int64), ""
	for _, o := range n.replicas.Partitions() {
		if size := o.Partition.Size(); size > 0 || o.Topic != last {
			bytes, last = bytes+size, o.Topic
			topics[n.partitionMetrics.TopicLabel(o.Topic)] += size
		}
	}
	for topic, size := range topics {
		if topic != "" {
			gauge(m.topicSegment, float64(size), topic)
		}
	}
	gauge(m.replicas, float64(n.replicas.Count()))
	gauge(m.led, float64(n.leaders.Count()))
	gauge(m.underReplicated, float64(count(s.Lagging)))
	gauge(m.moving, float64(moving))
	gauge(m.segment, float64(bytes))
}

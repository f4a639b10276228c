package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/watchdog"
	"github.com/raftsman/raftsman/pkg/replication"
)

// ReporterOptions configure a Reporter.
type ReporterOptions struct {
	Self     int32
	Store    *cluster.Store
	Host     *replication.Host
	Peers    *peers.Directory
	Leaders  *peers.Leaders
	Replicas *Manager
	Watchdog *watchdog.Watchdog
	// IsCorrupt says whether a replica on any node is known to have a corrupt segment.
	IsCorrupt func(replica uint64) bool
	// Rescan asks for another Manager.Reconcile.
	Rescan func()
}

// Reporter tells peers and etcd about a node's replicas, and takes in what peers tell.
type Reporter struct{ ReporterOptions }

// NewReporter handles the peers' messages. It is called before the host starts.
func NewReporter(opts ReporterOptions) *Reporter {
	rep := &Reporter{opts}
	net := opts.Host.Net()
	net.Handle(peers.KindHolds, rep.handleHolds)
	net.Handle(peers.KindRecovered, rep.handleRecovered)
	net.Handle(peers.KindHeld, opts.Replicas.handleHeld)
	net.Handle(peers.KindDeletion, opts.Replicas.handleDeletion)
	return rep
}

// SendAll sends a peer everything that it should know of this node.
func (rep *Reporter) SendAll(peer int32) {
	rep.Peers.SendAddress(peer)
	rep.sendHolds(peer)
	rep.sendRecovered(peer)
	rep.Leaders.SendAll(peer)
}

// repeat makes up for lost messages. It is SendAll for all peers, with a digest in place of the
// leaderships once all nodes understand it.
func (rep *Reporter) repeat() {
	all := rep.Peers.Peers()
	for _, peer := range all {
		rep.Peers.SendAddress(peer)
	}
	rep.sendHolds(all...)
	rep.sendRecovered(all...)
	if rep.Store.View().Level.Level >= featurelevel.Merges {
		rep.Leaders.SendDigest()
		return
	}
	for _, peer := range all {
		rep.Leaders.SendAll(peer)
	}
}

const repeatInterval = 10 * time.Second

// Run keeps the peers informed, also while thousands of replicas are being opened.
func (rep *Reporter) Run(ctx context.Context) {
	refresh := time.NewTicker(time.Second)
	defer refresh.Stop()
	repeat := time.NewTicker(repeatInterval)
	defer repeat.Stop()
	for {
		rep.Watchdog.Beat("peers", watchdog.Timeout)
		select {
		case <-ctx.Done():
			return
		case <-rep.Host.TargetReached():
			rep.refreshInSync()
		case <-refresh.C:
			rep.refreshInSync()
		case <-repeat.C:
			rep.repeat()
		}
	}
}

// sendHolds sends peers this node's replicas that no placement names. A restarted leader has no other
// way to locate them.
func (rep *Reporter) sendHolds(to ...int32) {
	v := rep.Store.View()
	var ids []uint64
	for _, f := range rep.Replicas.storedWhere(func(replicaFile) bool { return true }) {
		if g, _ := v.RaftGroup(f.raftGroup()); !g.Has(f.Replica) {
			ids = append(ids, f.Replica)
		}
	}
	if len(ids) == 0 {
		return
	}
	msg, err := json.Marshal(ids)
	if err != nil {
		panic(fmt.Sprintf("BUG: encode replica ids: %v", err)) // plain numbers
	}
	for _, peer := range to {
		rep.Host.Net().Send(peer, peers.KindHolds, msg)
	}
}

func (rep *Reporter) handleHolds(from int32, msg []byte) ([]byte, error) {
	var ids []uint64
	if err := json.Unmarshal(msg, &ids); err != nil {
		return nil, fmt.Errorf("replicas of node %d: %w", from, err)
	}
	rep.Peers.NoteHolds(from, ids)
	return nil, nil
}

// sendRecovered sends peers the replicas that unclean recoveries have abandoned.
func (rep *Reporter) sendRecovered(to ...int32) {
	var records []recoveredRecord
	for g := range rep.Store.View().RaftGroups() {
		if g.Recovered != nil {
			records = append(records, recoveredRecord{g.ID.Ref(), g.Epoch, g.Generation, g.Recovered.GivenUp, g.Recovered.Into})
		}
	}
	for part := range slices.Chunk(records, maxRecovered) {
		msg, err := json.Marshal(recoveredMessage{part})
		if err != nil {
			panic(fmt.Sprintf("BUG: encode recovered partitions: %v", err)) // plain numbers and strings
		}
		for _, peer := range to {
			rep.Host.Net().Send(peer, peers.KindRecovered, msg)
		}
	}
}

// handleRecovered quarantines the replicas that a peer reports as abandoned.
func (rep *Reporter) handleRecovered(from int32, msg []byte) ([]byte, error) {
	var m recoveredMessage
	if err := json.Unmarshal(msg, &m); err != nil {
		return nil, fmt.Errorf("recovered partitions from node %d: %w", from, err)
	}
	for _, rec := range m.Partitions {
		if rep.Replicas.noteAbandoned(rep.Store.View(), rec) {
			rep.Rescan()
		}
	}
	return nil, nil
}

// refreshInSync tells the peers which replicas are in sync, where it changed.
func (rep *Reporter) refreshInSync() {
	for _, o := range rep.Replicas.Replicas() {
		s := o.Group().Status()
		if !s.Leading {
			continue
		}
		before, _ := rep.Leaders.OfRaftGroup(o.RaftGroup)
		wasInSync := func(replica uint64) bool {
			node, ok := rep.Peers.NodeOf(replica)
			return ok && slices.Contains(before.InSync, node)
		}
		nodes := make([]int32, 0, 3)
		for _, replica := range o.Group().InSync(partition.InSyncLag, wasInSync) {
			if node, ok := rep.Peers.NodeOf(replica); ok && rep.Peers.Alive(node) && !rep.IsCorrupt(replica) {
				nodes = append(nodes, node)
			}
		}
		slices.Sort(nodes)
		rep.Leaders.SetInSync(o.RaftGroup, o.ID, s.Term, nodes)
	}
}

func lagging(p cluster.Placement, l peers.Leader) (nodes []int32) {
	for _, r := range p.Replicas {
		if !slices.Contains(l.InSync, r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// shardStatuses returns the status of the shards that this node leads, and the newest revision of
// their keys.
func (rep *Reporter) shardStatuses(v *cluster.View) (all map[int32]cluster.ShardStatus, newest int64) {
	for number, l := range rep.Leaders.LedShards() {
		g, ok := v.Shards[number]
		if !ok {
			continue
		}
		s := cluster.ShardStatus{Term: l.Term, Moving: true, Lagging: lagging(g.Placement, l)}
		if o, here := rep.Replicas.Find(g.ID); here {
			shard := o.Machine.(*partition.Shard)
			s.Partitions, s.Moving = len(shard.Partitions()), g.Compare(o.Reached()) > 0
			s.ManifestBytes, s.Hot, s.Busy = shard.ManifestBytes()>>20<<20, shard.Hot(), shard.Busy()
		}
		if all == nil {
			all = make(map[int32]cluster.ShardStatus)
		}
		all[number], newest = s, max(newest, g.ModRevision)
	}
	return all, newest
}

// Status returns the node's status for etcd, compared with the placements in a view. newest is the
// highest revision among the keys of what the node leads.
func (rep *Reporter) Status(v *cluster.View) (s cluster.NodeStatus, newest int64) {
	s = cluster.NodeStatus{Node: rep.Self, Assignments: v.Revision}
	s.Shards, newest = rep.shardStatuses(v)
	names := make(map[string]string, v.Topics.Len())
	for name, t := range v.Topics.All() {
		names[t.ID] = name
	}
	for id, l := range rep.Leaders.Led() {
		topic, ok := names[id.TopicID]
		if !ok {
			continue
		}
		put(&s.Leads, topic, id.Index, l.Term)
		p, here := rep.Replicas.Get(id)
		if here {
			put(&s.Bytes, topic, id.Index, cluster.Round(p.Size()))
		}
		a, ok := v.Assignments.Lookup(cluster.TopicPartition{Topic: topic, Partition: id.Index})
		if !ok || a.TopicID != id.TopicID {
			continue
		}
		newest = max(newest, a.ModRevision)
		// A replica can lead before it is registered. It counts as moving until then.
		if !here || a.Compare(p.Machine().Reached()) > 0 {
			if s.Moving == nil {
				s.Moving = make(map[string][]int32)
			}
			s.Moving[topic] = append(s.Moving[topic], id.Index)
		}
		if nodes := lagging(a.Placement, l); len(nodes) > 0 {
			put(&s.Lagging, topic, id.Index, nodes)
		}
	}
	s.Freed, s.Stateless = rep.Replicas.removedButAssigned(v), rep.Replicas.statelessStatus(v)
	for _, partitions := range s.Moving {
		slices.Sort(partitions)
	}
	return s, newest
}

func put[V any](m *map[string]map[int32]V, topic string, partition int32, v V) {
	if *m == nil {
		*m = make(map[string]map[int32]V)
	}
	if (*m)[topic] == nil {
		(*m)[topic] = make(map[int32]V)
	}
	(*m)[topic][partition] = v
}

package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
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
	net.Handle(peers.KindHeld, opts.Replicas.answerHeld)
	return rep
}

// SendAll sends a peer everything that it should know of this node.
func (rep *Reporter) SendAll(peer int32) {
	rep.Peers.SendAddress(peer)
	rep.sendHolds(peer)
	rep.sendRecovered(peer)
	rep.Leaders.SendAll(peer)
}

// retellLeaders is how often a node repeats what it leads: a message may have
// been dropped.
const retellLeaders = 10 * time.Second

// Run keeps the peers informed, also while thousands of replicas are being opened.
func (rep *Reporter) Run(ctx context.Context) {
	refresh := time.NewTicker(time.Second)
	defer refresh.Stop()
	retell := time.NewTicker(retellLeaders)
	defer retell.Stop()
	for {
		rep.Watchdog.Beat("peers", watchdog.Timeout)
		select {
		case <-ctx.Done():
			return
		case <-refresh.C:
			rep.refreshInSync()
		case <-retell.C:
			for _, peer := range rep.Peers.Peers() {
				rep.SendAll(peer)
			}
		}
	}
}

// sendHolds tells a peer of replicas here that no assignment names: it may lead
// their group, and have been restarted since it last saw where they are.
func (rep *Reporter) sendHolds(peer int32) {
	v := rep.Store.View()
	var ids []uint64
	for replica, f := range rep.Replicas.Stored() {
		a, ok := v.Assigned(cluster.TopicPartition{Topic: f.Topic, Partition: f.Partition})
		if !ok || !slices.Contains(ReplicaIDs(a.Replicas), replica) {
			ids = append(ids, replica)
		}
	}
	if len(ids) == 0 {
		return
	}
	msg, err := json.Marshal(ids)
	if err != nil {
		panic(fmt.Sprintf("BUG: encode replica ids: %v", err)) // plain numbers
	}
	rep.Host.Net().Send(peer, peers.KindHolds, msg)
}

func (rep *Reporter) handleHolds(from int32, msg []byte) ([]byte, error) {
	var ids []uint64
	if err := json.Unmarshal(msg, &ids); err != nil {
		return nil, fmt.Errorf("replicas of node %d: %w", from, err)
	}
	rep.Peers.NoteHolds(from, ids)
	return nil, nil
}

// sendRecovered tells a peer that came up which groups were given up.
func (rep *Reporter) sendRecovered(peer int32) {
	var records []recoveredRecord
	for tp, a := range rep.Store.View().Groups() {
		if a.Recovered != nil {
			records = append(records, recoveredRecord{a.TopicID, tp.Partition, a.Epoch, a.Generation, a.Recovered.GivenUp, a.Recovered.Into})
		}
	}
	for part := range slices.Chunk(records, maxRecovered) {
		msg, err := json.Marshal(recoveredMessage{part})
		if err != nil {
			panic(fmt.Sprintf("BUG: encode recovered partitions: %v", err)) // plain numbers and strings
		}
		rep.Host.Net().Send(peer, peers.KindRecovered, msg)
	}
}

// handleRecovered sets aside what a peer knows to be given up, unless this node
// knows a later assignment.
func (rep *Reporter) handleRecovered(from int32, msg []byte) ([]byte, error) {
	var m recoveredMessage
	if err := json.Unmarshal(msg, &m); err != nil {
		return nil, fmt.Errorf("recovered partitions from node %d: %w", from, err)
	}
	v, news := rep.Store.View(), false
	names := namesByID(v)
	for _, rec := range m.Partitions {
		own, _ := v.Assigned(cluster.TopicPartition{Topic: names[rec.TopicID], Partition: rec.Index})
		if own.Epoch > rec.Epoch || own.Epoch == rec.Epoch && own.Generation >= rec.Generation {
			continue
		}
		news = rep.Replicas.retire(peers.PartitionID{TopicID: rec.TopicID, Index: rec.Index}, rec.GivenUp, rec.Into) || news
	}
	if news {
		rep.Rescan()
	}
	return nil, nil
}

// refreshInSync tells the peers which replicas are in sync, where it changed.
func (rep *Reporter) refreshInSync() {
	for _, o := range rep.Replicas.Groups() {
		s := o.Group().Status()
		if !s.Leading {
			continue
		}
		before, _ := rep.Leaders.Of(o.ID)
		heirs := func(replica uint64) bool {
			node, ok := rep.Peers.NodeOf(replica)
			return ok && slices.Contains(before.InSync, node)
		}
		nodes := make([]int32, 0, 3)
		for _, replica := range o.Group().InSync(partition.InSyncLag, heirs) {
			if node, ok := rep.Peers.NodeOf(replica); ok && rep.Peers.Alive(node) && !rep.IsCorrupt(replica) {
				nodes = append(nodes, node)
			}
		}
		slices.Sort(nodes)
		rep.Leaders.SetInSync(o.ID, o.ReplicaID, s.Term, nodes)
	}
}

// namesByID returns the names of topics, and cluster.ShardTopic for shards.
func namesByID(v *cluster.View) map[string]string {
	names := make(map[string]string, len(v.Topics)+len(v.Shards))
	for name, t := range v.Topics {
		names[t.ID] = name
	}
	for _, a := range v.Shards {
		names[a.TopicID] = cluster.ShardTopic
	}
	return names
}

func lagging(a cluster.Assignment, l peers.Leader) (nodes []int32) {
	for _, r := range a.Replicas {
		if !slices.Contains(l.InSync, r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

func (rep *Reporter) shardStatus(id peers.PartitionID, a cluster.Assignment, l peers.Leader) cluster.ShardStatus {
	s := cluster.ShardStatus{Term: l.Term, Moving: true, Lagging: lagging(a, l)}
	if o, here := rep.Replicas.Find(id); here {
		s.Partitions, s.Moving = len(o.Shard.Partitions()), !hasReached(o, a)
		s.ManifestBytes, s.Hot = o.Shard.ManifestBytes()>>20<<20, o.Shard.Hot()
	}
	return s
}

// Status is what the node knows of what it leads, by the assignments of a view.
func (rep *Reporter) Status(v *cluster.View) (s cluster.NodeStatus, newest int64) {
	s = cluster.NodeStatus{Node: rep.Self, Assignments: v.Revision}
	names := namesByID(v)
	for id, l := range rep.Leaders.Led() {
		topic, ok := names[id.TopicID]
		if !ok {
			continue
		}
		if topic == cluster.ShardTopic {
			if s.Shards == nil {
				s.Shards = make(map[int32]cluster.ShardStatus)
			}
			a := v.Shards[id.Index]
			s.Shards[id.Index], newest = rep.shardStatus(id, a, l), max(newest, a.ModRevision)
			continue
		}
		put(&s.Leads, topic, id.Index, l.Term)
		p, here := rep.Replicas.Get(id)
		if here {
			put(&s.Bytes, topic, id.Index, cluster.Round(p.Size()))
		}
		a, ok := v.Assignments[cluster.TopicPartition{Topic: topic, Partition: id.Index}]
		if !ok || a.TopicID != id.TopicID {
			continue
		}
		newest = max(newest, a.ModRevision)
		// One that is still being opened may lead already: how far it is will be known soon.
		if !here || !hasReached(p.Machine(), a) {
			if s.Moving == nil {
				s.Moving = make(map[string][]int32)
			}
			s.Moving[topic] = append(s.Moving[topic], id.Index)
		}
		if nodes := lagging(a, l); len(nodes) > 0 {
			put(&s.Lagging, topic, id.Index, nodes)
		}
	}
	s.Freed = rep.Replicas.refused(v, names)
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

// hasReached says whether a group's members are those of an assignment, or of a
// later one.
func hasReached(p interface {
	Reached() (epoch, generation int64)
}, a cluster.Assignment) bool {
	epoch, generation := p.Reached()
	return epoch > a.Epoch || epoch == a.Epoch && generation >= a.Generation
}

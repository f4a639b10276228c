package node

import (
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// backend is the node as its Kafka server sees it.
type backend struct{ n *Node }

// topicCache keeps what Topic answers, for every produce request asks: whole until a node,
// or what etcd says, changes. Partitions whose leaders change are renewed one by one: when
// a node dies, its partitions get new ones in thousands of steps. The topics by id are kept
// until the view changes.
type topicCache struct {
	mu     sync.Mutex
	seen   sight
	change uint64                  // up to which the topics know what has changed
	topics map[string]*cachedTopic // by id
	ids    *cluster.View           // that byID was made of
	byID   map[[16]byte]string
}

// sight is what a node knows from etcd.
type sight struct {
	view      *cluster.View
	connected bool // the view is the present one
}

type cachedTopic struct {
	info  kafka.TopicInfo
	stale []int32 // partitions that have changed since
}

// nameOf returns the topic that has an id in a view.
func (c *topicCache) nameOf(id [16]byte, view *cluster.View) (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ids != view {
		c.ids, c.byID = view, make(map[[16]byte]string, len(view.Topics))
		for name, t := range view.Topics {
			if id, err := uuid.Parse(t.ID); err == nil {
				c.byID[id] = name
			}
		}
	}
	name, ok := c.byID[id]
	return name, ok
}

// get returns a topic as it is in what is seen. build makes all of it, and one a partition. What it
// returned before does not change.
func (c *topicCache) get(name, id string, seen sight, changes *changes, build func() kafka.TopicInfo, one func(index int32) kafka.PartitionInfo) kafka.TopicInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	some, now, ok := changes.since(c.change)
	c.change = now // what changes from here on may be in what is built, and is built again
	if c.seen != seen || !ok {
		c.seen, c.topics = seen, make(map[string]*cachedTopic)
		some = nil
	}
	for _, p := range some {
		if t := c.topics[p.topicID]; t != nil {
			if t.stale = append(t.stale, p.index); len(t.stale) > len(t.info.Partitions) {
				delete(c.topics, p.topicID) // nobody asks for it, or most of it is stale
			}
		}
	}
	t := c.topics[id]
	switch {
	case t == nil || t.info.Name != name:
		t = &cachedTopic{info: build()}
		c.topics[id] = t
	case len(t.stale) > 0:
		t.info.Partitions = slices.Clone(t.info.Partitions)
		slices.Sort(t.stale)
		for _, i := range slices.Compact(t.stale) {
			if int(i) < len(t.info.Partitions) { // else of a later view
				t.info.Partitions[i] = one(i)
			}
		}
		t.stale = nil
	}
	return t.info
}

var _ kafka.Backend = backend{}

func (b backend) ClusterID() string { return b.n.dir.id.ClusterID }
func (b backend) NodeID() int32     { return b.n.dir.id.NodeID }

// ControllerID is the winner, while it is known and alive.
func (b backend) ControllerID() int32 {
	if w := b.n.store.View().Winner; w != nil && b.n.serving(w.Node) {
		return w.Node
	}
	return -1
}

// Brokers are the nodes that are registered in etcd, and those that this one can
// reach. While etcd is away only retired nodes are left out: a client that was told of a node
// cut off from the others, and of no other, would never get away from it.
func (b backend) Brokers(listener string) []kafka.Broker {
	var brokers []kafka.Broker
	v, connected := b.n.store.View(), b.n.store.Connected()
	for _, node := range b.n.peers.all() {
		if _, registered := v.Nodes[node.Node]; (connected || b.n.peers.isRetired(node.Node)) && !registered && !b.n.serving(node.Node) {
			continue
		}
		if one := brokerOn(node, listener); one.Host != "" || one.Port != 0 {
			brokers = append(brokers, one)
		}
	}
	return brokers
}

func (b backend) Topic(name string) (kafka.TopicInfo, bool) {
	v := b.n.store.View()
	t, ok := v.Topics[name]
	if !ok {
		return kafka.TopicInfo{}, false
	}
	return b.topic(v, name, t), true
}

func (b backend) TopicByID(id [16]byte) (kafka.TopicInfo, bool) {
	v := b.n.store.View()
	name, ok := b.n.topics.nameOf(id, v)
	if !ok {
		return kafka.TopicInfo{}, false
	}
	return b.topic(v, name, v.Topics[name]), true
}

func (b backend) WasDeleted(name string) bool {
	for _, t := range b.n.store.View().Deleted {
		if t.Topic == name {
			return true
		}
	}
	return false
}

func (b backend) Topics() []kafka.TopicInfo {
	v := b.n.store.View()
	topics := make([]kafka.TopicInfo, 0, len(v.Topics))
	for name, t := range v.Topics {
		topics = append(topics, b.topic(v, name, t))
	}
	slices.SortFunc(topics, func(x, y kafka.TopicInfo) int { return strings.Compare(x.Name, y.Name) })
	return topics
}

func (b backend) topic(v *cluster.View, name string, t cluster.Topic) kafka.TopicInfo {
	one := func(index int32) kafka.PartitionInfo {
		return b.partition(v, name, t.ID, index, claimOf(v, name, index))
	}
	return b.n.topics.get(name, t.ID, sight{v, b.n.store.Connected()}, &b.n.changes, func() kafka.TopicInfo { return b.build(v, name, t) }, one)
}

func (b backend) build(v *cluster.View, name string, t cluster.Topic) kafka.TopicInfo {
	info := kafka.TopicInfo{Name: name, Internal: kafka.InternalTopic(name), Config: t.Config}
	if id, err := uuid.Parse(t.ID); err == nil {
		info.ID = id
	}
	info.MaxMessageBytes = int(b.n.replicas.settings(v, name).MaxMessageBytes)
	info.Partitions = make([]kafka.PartitionInfo, t.Partitions)
	claims := claimsOf(v, name, t.Partitions)
	for i := range info.Partitions {
		info.Partitions[i] = b.partition(v, name, t.ID, int32(i), claims[i])
	}
	return info
}

func (b backend) partition(v *cluster.View, topic, topicID string, index int32, claim leader) kafka.PartitionInfo {
	info := kafka.PartitionInfo{Index: index, Leader: -1, Epoch: -1, Unled: true}
	tp := cluster.TopicPartition{Topic: topic, Partition: index}
	a, placed := v.Assignments[tp]
	if !placed || a.TopicID != topicID {
		return info
	}
	for _, r := range a.Replicas {
		info.Replicas = append(info.Replicas, r.Node)
	}
	if len(a.Former) > 0 && v.Moving(tp) {
		for _, r := range a.Former {
			if !slices.Contains(info.Replicas, r.Node) {
				info.Replicas, info.Leaving = append(info.Replicas, r.Node), info.Leaving+1
			}
		}
	}
	for _, node := range info.Replicas {
		if !b.serves(node) {
			info.Offline = append(info.Offline, node)
		}
	}
	l, ok := b.leaderOr(v, topic, partitionID{topicID, index}, claim)
	info.Unled = l.term == 0
	if ok {
		info.Leader, info.Epoch = l.node, int32(l.term)
		for _, node := range l.inSync {
			if b.serves(node) && slices.Contains(info.Replicas, node) {
				info.ISR = append(info.ISR, node)
			}
		}
		if !slices.Contains(info.ISR, l.node) {
			info.ISR = append(info.ISR, l.node)
		}
	}
	return info
}

// leader is what the nodes told each other, unless the own replica knows of a
// later term, or etcd does: this node may be cut off from its peers. ok says
// that the leader is alive, as far as can be known.
func (b backend) leader(v *cluster.View, topic string, id partitionID) (l leader, ok bool) {
	return b.leaderOr(v, topic, id, claimOf(v, topic, id.index))
}

// leaderOr is leader with what claimOf says.
func (b backend) leaderOr(v *cluster.View, topic string, id partitionID, claim leader) (l leader, ok bool) {
	l, ok = b.n.leaders.of(id)
	ok = ok && b.n.alive(l.node)
	if p, here := b.n.replicas.get(id); here {
		if s := p.Group().Status(); s.Leader != 0 && s.Term > l.term {
			if node, known := b.n.peers.NodeOf(s.Leader); known {
				l, ok = leader{node: node, term: s.Term}, b.n.alive(node)
			}
		}
	}
	if !ok || claim.term > l.term {
		// Clients may well reach a node that this one does not. It can tell this one nothing, so
		// its word in etcd counts while there is one.
		connected := b.n.store.Connected()
		switch w := b.n.condition.witnesses; {
		case connected && claim.term >= l.term && w(claim.node) != (witnesses{}):
			claim.inSync = claimedInSync(v, cluster.TopicPartition{Topic: topic, Partition: id.index}, claim.node)
			return claim, true
		case !connected && claim.term <= l.term && w(l.node).peers:
			return l, true
		}
	}
	if claim.term > l.term {
		_, registered := v.Nodes[claim.node]
		connected := b.n.store.Connected() // else what is registered may be dead
		l, ok = claim, registered && (connected || b.n.alive(claim.node))
	}
	return l, ok
}

// serves says whether clients can use a node, as far as anybody knows.
func (b backend) serves(node int32) bool {
	return b.n.alive(node) || b.n.condition.witnesses(node) != witnesses{}
}

// claimedInSync are the nodes that a leader has not told etcd to be behind.
func claimedInSync(v *cluster.View, tp cluster.TopicPartition, leader int32) (nodes []int32) {
	for _, r := range v.Assignments[tp].Replicas {
		if !slices.Contains(v.Status[leader].Lagging[tp.Topic][tp.Partition], r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// claimOf is who leads a partition by what the nodes have told etcd: the highest term
// counts.
func claimOf(v *cluster.View, topic string, index int32) (best leader) {
	created := v.Topics[topic].CreateRevision
	for node, status := range v.Status {
		if status.Assignments < created {
			continue // it may be about a deleted topic of that name
		}
		if term := status.Leads[topic][index]; term > best.term {
			best = leader{node: node, term: term}
		}
	}
	return best
}

// claimsOf is claimOf for all partitions of a topic, without asking each node about each
// of them.
func claimsOf(v *cluster.View, topic string, partitions int32) []leader {
	best, created := make([]leader, partitions), v.Topics[topic].CreateRevision
	for node, status := range v.Status {
		if status.Assignments < created {
			continue
		}
		for index, term := range status.Leads[topic] {
			if index >= 0 && index < partitions && term > best[index].term {
				best[index] = leader{node: node, term: term}
			}
		}
	}
	return best
}

// whoLeads says whether this node takes batches of a partition, or another one
// has said that it does, in the own replica's term or a later one. What raft says
// comes a little before the other one takes batches.
func (b backend) whoLeads(id partitionID) (here, elsewhere bool) {
	l, ok := b.n.leaders.of(id)
	elsewhere = ok && l.node != b.NodeID() && b.n.alive(l.node)
	if p, open := b.n.replicas.get(id); open {
		here = p.Takes()
		elsewhere = elsewhere && l.term >= p.Group().Status().Term
	}
	return here, elsewhere
}

// ledElsewhere says whether another node is known to lead a partition.
func (b backend) ledElsewhere(id partitionID) bool {
	_, elsewhere := b.whoLeads(id)
	return elsewhere
}

func (b backend) TopicsChanged() <-chan struct{} { return b.n.changes.wait() }

func (b backend) Partition(topic string, index int32) (kafka.Partition, error) {
	v := b.n.store.View()
	t, ok := v.Topics[topic]
	if !ok || index < 0 || index >= t.Partitions {
		return nil, kerr.UnknownTopicOrPartition
	}
	id := partitionID{t.ID, index}
	p, ok := b.n.replicas.get(id)
	if !ok && b.n.replicas.opening(id) {
		return openingPartition{b, id}, nil
	}
	if !ok || b.n.stuck.Load() && b.ledElsewhere(id) {
		return nil, kerr.NotLeaderForPartition
	}
	return b.local(p, id), nil
}

func (b backend) local(p *partition.Partition, id partitionID) localPartition {
	return localPartition{p, &b.n.space, &b.n.redirects, id, &b.n.followers}
}

// clusterError gives an error of the metadata its Kafka code.
func (b backend) clusterError(err error) error {
	if err == nil {
		return nil
	}
	for _, e := range []struct {
		is   error
		code *kerr.Error
	}{
		{cluster.ErrTopicExists, kerr.TopicAlreadyExists},
		{cluster.ErrTopicUnknown, kerr.UnknownTopicOrPartition},
		{cluster.ErrInvalidTopic, kerr.InvalidTopicException},
		{cluster.ErrInvalidPartitions, kerr.InvalidPartitions},
		{cluster.ErrInvalidReplicationFactor, kerr.InvalidReplicationFactor},
		{cluster.ErrInvalidReplicas, kerr.InvalidReplicaAssignment},
		{cluster.ErrFrozen, kerr.RequestTimedOut}, // clients give up in time and show the reason
		{cluster.ErrUnavailable, kerr.RequestTimedOut},
	} {
		if errors.Is(err, e.is) {
			return kafka.Errorf(e.code, "%s", err.Error())
		}
	}
	return err
}

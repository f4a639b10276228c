package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/controller"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/replication"
)

// SurvivorState is what a node knows of its replica of a partition, for whoever
// has to decide whether and from which replica the partition begins anew.
type SurvivorState struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	Node      int32  `json:"node"`
	Replica   uint64 `json:"replica"` // 0: the node has none that is open
	Leader    int32  `json:"leader"`  // node that leads, 0 for none
	Term      uint64 `json:"term"`
	// LastTerm and LastIndex are the end of the replica's log.
	LastTerm      uint64 `json:"last_term"`
	LastIndex     uint64 `json:"last_index"`
	HighWatermark int64  `json:"high_watermark"` // what it knows to be committed, at least
	LogStart      int64  `json:"log_start,omitempty"`
	// Members are the group's voters, by its configuration. If this node has no
	// replica they are those that the assignment names, and former ones that are lost.
	Members []Member `json:"members"`
	// Revision is that of the assignment that this is about.
	Revision  int64             `json:"revision"`
	Recovered *cluster.Recovery `json:"recovered,omitempty"`
	// Shard is the partition's, if it is in one. A recovery is then that of all partitions in
	// the shard, and Neighbours are the others.
	Shard      int32    `json:"shard,omitempty"`
	Neighbours []string `json:"neighbours,omitempty"`
	// Lacking are the shard's partitions that would restart empty, because this node has missed a split or
	// merge and has no intact copy of them.
	Lacking []string `json:"lacking,omitempty"`
	// Recopies says, for such a node, how often raftsman mirror recopy had emptied the partitions that it has.
	Recopies int64 `json:"recopies,omitempty"`
	// Uploaded is set only on request, and in the response to a decision.
	Uploaded []UploadedRecords `json:"uploaded,omitempty"`
}

// group returns the raft group that would be recovered.
func (s SurvivorState) group() cluster.RaftGroupID {
	return cluster.Assignment{TopicID: s.TopicID, Shard: s.Shard}.RaftGroupID(cluster.TopicPartition{Topic: s.Topic, Partition: s.Partition})
}

// shardOf returns the shard to recover a partition with. A new shard is recovered before its sources, which
// could otherwise seal other records than its lost replicas began with.
func (o *Service) shardOf(v *cluster.View, tp cluster.TopicPartition) int32 {
	if into, _ := v.SplitInto(tp); into != 0 {
		return into
	}
	for shard, g := range v.Shards {
		if l, led := o.Broker.Leaders.OfRaftGroup(g.ID); g.Split != nil && g.Recovered == nil && !(led && o.Peers.Alive(l.Node)) && g.Split.Sources()[v.RaftGroupOf(tp)] != nil {
			return shard
		}
	}
	return v.Assignments.Get(tp).Shard
}

// Member is a replica as another one's node sees it.
type Member struct {
	Node    int32  `json:"node"` // 0: not known
	Replica uint64 `json:"replica"`
	Answers bool   `json:"answers"` // its node is up and can be reached
	// Registered says that the node is registered in etcd, with the data
	// directory that the replica lay in.
	Registered bool `json:"registered"`
	// RolledBack says that the replica is recovering from a rollback, and can't vote.
	RolledBack bool `json:"rolled_back,omitempty"`
	// Stateless says that the replica has missed the split or merge that created its shard.
	Stateless bool `json:"stateless,omitempty"`
}

// RecoverRequest is an operator's decision.
type RecoverRequest struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Replica   uint64 `json:"replica"` // the survivor; this node's
	// Empty must be true if there is no survivor and the partition begins anew
	// without its records.
	Empty    bool  `json:"empty,omitempty"`
	Revision int64 `json:"revision"`
	// Destroyed are the nodes of all replicas that are lost, one by one.
	Destroyed []int32 `json:"destroyed"`
	// Term is the highest that any node knows.
	Term uint64 `json:"term"`
	// DataMayBeLost must be true.
	DataMayBeLost bool `json:"data_may_be_lost"`
	// TakeOver is the least number of partitions that must get records from tiered storage.
	TakeOver int `json:"take_over,omitempty"`
	// IgnoreTieredStorage recovers only what the survivor has.
	IgnoreTieredStorage bool `json:"ignore_tiered_storage,omitempty"`
	// PreferTieredStorage takes uploads over even if they may be a clone's, or begin after the survivor's records.
	PreferTieredStorage bool `json:"prefer_tiered_storage,omitempty"`
	// AcceptLoss takes over what it can. Otherwise the request is refused if uploaded records may be left behind.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// survivor describes the own replica of a partition.
func (o *Service) survivor(topic string, index int32) (SurvivorState, error) {
	v := o.Store.View()
	t, known := v.Topics.Lookup(topic)
	tp := cluster.TopicPartition{Topic: topic, Partition: index}
	if !known || v.Assignments.Get(tp).TopicID != t.ID {
		return SurvivorState{}, httpapi.Refuse(httpapi.NotFound, fmt.Errorf("there is no partition %s/%d", topic, index))
	}
	id := peers.PartitionID{TopicID: t.ID, Index: index}
	s := SurvivorState{Topic: topic, TopicID: t.ID, Partition: index, Node: o.Self, Shard: o.shardOf(v, tp)}
	s.Neighbours = slices.DeleteFunc(v.PartitionsOf(s.group()), func(name string) bool { return name == tp.String() })
	a, placed := v.RaftGroup(s.group())
	if !placed {
		return s, httpapi.Refuse(httpapi.Conflict, fmt.Errorf("the key of %s is missing: raftsman cluster restore-metadata", s.group()))
	}
	s.Revision, s.Recovered = a.ModRevision, a.Recovered
	l, ok := o.Broker.Leader(v, topic, id)
	s.Term = l.Term
	if ok {
		s.Leader = l.Node
	}
	own, open := o.Replicas.Find(s.group())
	if !open || o.Replicas.Stateless(a, own.ID) {
		s.Members = o.members(v, a, replica.ReplicaIDs(a.Replicas))
		for _, m := range o.members(v, a, replica.ReplicaIDs(a.Former)) {
			if !m.Answers && !slices.Contains(s.Members, m) {
				s.Members = append(s.Members, m)
			}
		}
		if seed, ok := o.Replicas.SeedReplica(v, a); ok && o.Replicas.Stateless(a, seed) {
			seeds := o.Replicas.Seeds(v, a)
			for _, p := range v.Members(a.ID) {
				one, has := seeds[peers.PartitionID{TopicID: p.TopicID, Index: p.Partition}]
				if s.Recopies += one.Life; !has {
					s.Lacking = append(s.Lacking, p.TP().String())
				}
			}
			slices.Sort(s.Lacking)
			if s.Replica, s.HighWatermark = seed, seeds[id].Next; !a.Has(seed) {
				s.Members = append(s.Members, Member{Node: o.Self, Replica: seed, Answers: true, Registered: true, Stateless: true})
			}
		}
		return s, nil
	}
	g := own.Group()
	s.Replica = g.Replica()
	s.Term = max(s.Term, g.Status().Term)
	s.LastTerm, s.LastIndex = g.LogEnd()
	if p, ok := o.Replicas.Get(id); ok {
		offsets, _ := p.Offsets()
		s.LogStart, s.HighWatermark = offsets.Start, offsets.HighWatermark
	}
	voters, _ := g.Members()
	if assigned := replica.ReplicaIDs(a.Replicas); !slices.Contains(assigned, s.Replica) {
		// A former replica may have missed any number of changes.
		gone := func(id uint64) bool {
			return !v.RaftGroupMoving(a.ID) || !slices.Contains(replica.ReplicaIDs(a.Former), id)
		}
		voters = slices.Concat(slices.DeleteFunc(slices.Clone(voters), gone), assigned, []uint64{s.Replica})
		slices.Sort(voters)
		voters = slices.Compact(voters)
	}
	s.Members = o.members(v, a, voters)
	return s, nil
}

func (o *Service) members(v *cluster.View, a cluster.RaftGroup, replicas []uint64) (all []Member) {
	for _, replica := range replicas {
		m := Member{Replica: replica}
		m.Node, _ = o.Peers.NodeOf(replica)
		m.Answers = m.Node != 0 && o.Peers.Alive(m.Node)
		if reg, ok := v.Nodes[m.Node]; ok {
			m.Registered = !o.elsewhere(a, replica, reg)
		}
		m.Answers = m.Answers && !o.wiped(v, a, m)
		m.RolledBack = slices.Contains(v.Status[m.Node].RolledBack, replica)
		_, m.Stateless = v.Status[m.Node].Stateless[replica]
		all = append(all, m)
	}
	return all
}

// elsewhere says whether a node's registration is that of another data directory
// than the one in which the replica lay.
func (o *Service) elsewhere(a cluster.RaftGroup, replica uint64, reg cluster.Node) bool {
	for _, rs := range [][]cluster.Replica{a.Replicas, a.Former, a.Initial} {
		for _, r := range rs {
			if r.ID == replica {
				return r.Incarnation != reg.Incarnation
			}
		}
	}
	return false
}

// wiped says whether the member's node came back with an empty data directory.
func (o *Service) wiped(v *cluster.View, a cluster.RaftGroup, m Member) bool {
	reg, ok := v.Nodes[m.Node]
	return ok && o.elsewhere(a, m.Replica, reg)
}

// recoverable says why a partition may not begin anew from this node's replica,
// or without any, or nil. It decides by what the operator says is destroyed, and
// believes none of it that it can disprove.
func recoverable(s SurvivorState, req RecoverRequest) error {
	switch {
	case !req.DataMayBeLost:
		return errors.New("the possible loss of acknowledged records was not confirmed")
	case req.Empty && s.Replica != 0:
		return fmt.Errorf("node %d has replica %d of %s/%d, which survives", s.Node, s.Replica, s.Topic, s.Partition)
	case s.Replica == 0 && !req.Empty:
		return fmt.Errorf("node %d has no open replica of %s/%d", s.Node, s.Topic, s.Partition)
	case req.Replica != s.Replica:
		return fmt.Errorf("node %d has replica %d, not %d", s.Node, s.Replica, req.Replica)
	case req.Revision != s.Revision:
		return fmt.Errorf("the assignment changed in the meantime (revision %d, now %d): run the command again", req.Revision, s.Revision)
	case s.Leader != 0:
		return fmt.Errorf("node %d leads the partition: nothing needs to be recovered", s.Leader)
	case !req.Empty && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Replica == s.Replica }):
		return fmt.Errorf("replica %d is not a voter of the group and may lack any record", s.Replica)
	}
	for _, node := range req.Destroyed {
		if !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Node == node }) {
			return fmt.Errorf("node %d was named as destroyed, and holds no replica of this partition", node)
		}
	}
	left := 0
	var back, unnamed []string
	for _, m := range s.Members {
		named := slices.Contains(req.Destroyed, m.Node)
		switch {
		case m.Replica == s.Replica && named:
			return fmt.Errorf("node %d was named as destroyed, but is the node that received this request", m.Node)
		case (m.RolledBack || m.Stateless) && m.Answers && !named: // it makes no majority
		case m.Replica == s.Replica || m.Answers && !named:
			left++
		case named && (m.Answers || m.Registered):
			back = append(back, fmt.Sprint(m.Node))
		case !named:
			unnamed = append(unnamed, fmt.Sprintf("%d (replica %d)", m.Node, m.Replica))
		}
	}
	majority := len(s.Members)/2 + 1
	switch {
	case len(back) > 0:
		return fmt.Errorf("node %s was named as destroyed, but responds or is registered in etcd", strings.Join(back, ", "))
	case req.Empty && left > 0:
		return fmt.Errorf("%d of %d replicas are on nodes that respond: see their logs for why they are not open", left, len(s.Members))
	case left >= majority:
		return fmt.Errorf("%d of %d replicas can be reached, a majority: they elect a leader by themselves", left, len(s.Members))
	case len(unnamed) > 0:
		return fmt.Errorf("node %s can't be reached and was not named as destroyed: bring it back, or name it if its data is permanently lost", strings.Join(unnamed, ", "))
	}
	return nil
}

// recoverPartition writes an operator's decision down: the partition begins
// anew from this node's replica. All nodes act on what is written, this one by
// replica.Manager.
func (o *Service) recoverPartition(ctx context.Context, req RecoverRequest) (SurvivorState, error) {
	s, err := o.survivor(req.Topic, req.Partition)
	if err != nil {
		return s, err
	}
	var plans []partition.Adoption
	if searched := s; recoverable(s, req) == nil {
		if plans, err = o.adoptionsFor(ctx, &searched, req); err != nil {
			return s, err
		}
		if s, err = o.survivor(req.Topic, req.Partition); err != nil { // a lost node may have returned during the search
			return s, err
		}
		s.Uploaded = searched.Uploaded
	}
	v := o.Store.View()
	switch {
	case v.Frozen != "" || v.Halt != nil:
		return s, httpapi.Refuse(httpapi.Conflict, fmt.Errorf("the cluster's metadata is frozen (%s): resolve that first, see docs/operations/etcd.md", v.Frozen))
	case v.Source != cluster.SourceEtcd || !o.Store.Connected():
		return s, httpapi.Refuse(httpapi.Unavailable, errors.New("etcd can't be reached, and the recovery needs it to fence the lost replicas"))
	}
	err = recoverable(s, req)
	if err == nil && req.Empty {
		err = o.unheld(ctx, v, s.group())
	}
	if err != nil {
		return s, httpapi.Refuse(httpapi.Conflict, err)
	}
	if s.Recovered != nil {
		s.Term = max(s.Term, s.Recovered.Term)
	}
	for _, p := range plans {
		s.Term = max(s.Term, uint64(max(p.History.EpochAt(p.History.End()), 0)))
	}
	note := cluster.Recovery{
		From: s.Replica, Destroyed: req.Destroyed, Term: max(s.Term, s.LastTerm, req.Term) + replication.TermGap,
		LastIndex: s.LastIndex, HighWatermark: s.HighWatermark, At: o.Now().UTC(),
	}
	for _, m := range s.Members {
		note.GivenUp = append(note.GivenUp, m.Replica)
	}
	change, err := controller.Recover(v, s.group(), note, cluster.Node{Node: o.Self, Incarnation: o.ID.Incarnation})
	if err != nil {
		return s, httpapi.Refuse(httpapi.Conflict, err)
	}
	registered := make(map[int32]int64)
	for _, m := range s.Members {
		if slices.Contains(req.Destroyed, m.Node) {
			registered[m.Node] = v.Nodes[m.Node].ModRevision // 0: it is not registered
		}
	}
	if err := o.Replicas.SaveAdoptions(change.RaftGroup.Recovered, plans); err != nil {
		return s, httpapi.Refuse(httpapi.Unavailable, fmt.Errorf("store the plan for the records in tiered storage: %w", err))
	}
	err = o.Store.Recover(ctx, change, registered)
	switch {
	case errors.Is(err, cluster.ErrConflict), errors.Is(err, cluster.ErrFrozen):
		if len(plans) > 0 {
			err = errors.Join(err, o.Replicas.DropAdoptions(change.RaftGroup.Recovered))
		}
		return s, httpapi.Refuse(httpapi.Conflict, err)
	case err != nil:
		return s, httpapi.Refuse(httpapi.Unavailable, err)
	}
	o.Logger.Warn("an operator abandoned the lost replicas of a partition", "empty", req.Empty, "topic", req.Topic, "partition", req.Partition,
		"survivor", s.Replica, "recovered_into", change.RaftGroup.Recovered.Into, "destroyed", req.Destroyed,
		"replicas", cluster.FormatReplicas(change.RaftGroup.Replicas), "last_index", note.LastIndex, "high_watermark", note.HighWatermark)
	s.Recovered = change.RaftGroup.Recovered
	return s, nil
}

// unheld asks all nodes that are there whether they have data of a partition, open or
// not. It can't begin anew without its records while one has, or can't say.
func (o *Service) unheld(ctx context.Context, v *cluster.View, id cluster.RaftGroupID) error {
	has := func(node int32, held []uint64) error {
		if len(held) == 0 {
			return nil
		}
		return fmt.Errorf("node %d has data of the partition (replica %d): see its log for why the replica is not open", node, held[0])
	}
	if err := has(o.Self, o.Replicas.Held(v, id.Ref())); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, heldTimeout)
	defer cancel()
	for _, peer := range o.Peers.Peers() {
		if _, registered := v.Nodes[peer]; !registered && !o.Peers.Alive(peer) {
			continue
		}
		held, err := replica.HeldCall.Do(ctx, o.Host.Net(), peer, id.Ref())
		if err != nil {
			return fmt.Errorf("node %d did not report whether it has data of the partition: %w", peer, err)
		}
		if err := has(peer, held); err != nil {
			return err
		}
	}
	return nil
}

// Recovery returns the HTTP handlers' functions for unclean recovery.
func (o *Service) Recovery() *httpapi.Recovery {
	return &httpapi.Recovery{
		State: func(ctx context.Context, topic string, index int32, uploaded, prefer bool) (any, error) {
			s, err := o.survivor(topic, index)
			if err == nil && uploaded && s.Leader == 0 {
				o.planAdoptions(ctx, &s, prefer, httpapi.RecoverySearchTimeout)
			}
			return s, err
		},
		Recover: func(ctx context.Context, decision []byte) (any, error) {
			var req RecoverRequest
			if err := json.Unmarshal(decision, &req); err != nil {
				return nil, httpapi.Refuse(httpapi.Invalid, fmt.Errorf("the decision is invalid: %w", err))
			}
			return o.recoverPartition(ctx, req)
		},
	}
}

// heldTimeout bounds the questions of unheld.
const heldTimeout = 10 * time.Second

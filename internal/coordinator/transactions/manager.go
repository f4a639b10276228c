package transactions

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/replica"
)

// StateTopic is where transactional ids live. Its name is Kafka's.
const StateTopic = "__transaction_state"

// ManagerOptions configure a Manager.
type ManagerOptions struct {
	Self       int32
	Registerer prometheus.Registerer
	Store      *cluster.Store
	Net        *raftnet.Net
	Replicas   *replica.Manager
	Groups     *coordinator.Manager
	Changes    *peers.Notifier
	Logger     *slog.Logger
	Board      *jobs.Board
	Now        func() time.Time
	Reached    func() time.Time // see Options
	Config     func() Config
	Budget     *budget.Budget // for the ids of all partitions; nil: no limit
	NewID      func(context.Context) (int64, error)
	// CreateTopic creates StateTopic, unless it exists.
	CreateTopic func(context.Context) error
}

// Manager runs a coordinator for each partition of StateTopic that this node leads, and carries
// enlistments and markers between the nodes.
type Manager struct {
	ManagerOptions
	Topic   *statelog.Topic
	metrics *Metrics
	relay   *statelog.Relay[question, answer]
	running statelog.Set[*Coordinator]
}

// NewManager handles the peers' messages. It is called before the network starts.
func NewManager(opts ManagerOptions) (*Manager, error) {
	metrics, err := NewMetrics(opts.Registerer)
	if err != nil {
		return nil, err
	}
	m := &Manager{ManagerOptions: opts, metrics: metrics}
	m.Topic = statelog.NewTopic(StateTopic, opts.CreateTopic, opts.Changes)
	m.relay = statelog.NewRelay(opts.Self, opts.Net, requestNotice, responseNotice, opts.Changes, m.serve)
	return m, nil
}

// Run follows what this node leads until ctx ends, and returns when nothing runs any more.
func (m *Manager) Run(ctx context.Context) {
	var lost sync.WaitGroup
	defer lost.Wait()
	lost.Go(func() { m.watchLost(ctx) })
	for ctx.Err() == nil {
		changed := m.Changes.Wait()
		t := m.Store.View().Topics.Get(StateTopic)
		m.running.Follow(ctx, t, m.Replicas, m.newCoordinator)
		m.Budget.SetShare(statelog.BudgetShare(t, m.Replicas, len(m.running.All())))
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	m.Topic.Close()
	m.relay.Close()
	m.running.Wait()
}

func (m *Manager) newCoordinator(index int32, log statelog.Log, term uint64) *Coordinator {
	return New(Options{
		Log: log, Term: term, Config: m.Config, NewID: m.NewID, Mark: m.mark, Now: m.Now, Reached: m.Reached, Metrics: m.metrics, Budget: m.Budget,
		Logger: m.Logger.With("topic", StateTopic, "partition", index), Board: m.Board,
	})
}

// PartitionOf returns the partition of StateTopic that has an id; ok is false without the topic.
func PartitionOf(v *cluster.View, id string) (p peers.PartitionID, ok bool) {
	t, ok := v.Topics.Lookup(StateTopic)
	if !ok {
		return p, false
	}
	return peers.PartitionID{TopicID: t.ID, Index: group.Coordinates(id, t.Partitions)}, true
}

// Of returns the coordinator of an id, or why it is not on this node.
func (m *Manager) Of(id string) (*Coordinator, error) {
	p, ok := PartitionOf(m.Store.View(), id)
	if !ok {
		return nil, kerr.NotCoordinator
	}
	if r := m.running.Of(p.Index); r != nil {
		return r.Coordinator, nil
	}
	if replica, here := m.Replicas.Get(p); here && replica.Takes() {
		return nil, kerr.CoordinatorLoadInProgress // elected just now
	}
	return nil, kerr.NotCoordinator
}

// All returns the coordinators on this node by partition, or an error if one is about to begin.
func (m *Manager) All() (map[int32]*Coordinator, error) {
	leads := statelog.Led(m.Store.View().Topics.Get(StateTopic), m.Replicas)
	found := make(map[int32]*Coordinator, len(leads))
	for i := range leads {
		r := m.running.Of(i)
		if r == nil {
			return nil, kerr.CoordinatorLoadInProgress
		}
		found[i] = r.Coordinator
	}
	return found, nil
}

// serve answers this node or a peer.
func (m *Manager) serve(ctx context.Context, q question) (a answer) {
	switch {
	case q.Enlist != nil:
		c, err := m.Of(string(q.Enlist.ID))
		if err == nil {
			a.Number, err = c.Enlist(ctx, *q.Enlist)
		}
		a.fail(err)
	case q.Veto != nil:
		c, err := m.Of(string(q.Veto.ID))
		if err == nil {
			err = c.veto(ctx, *q.Veto)
		}
		a.fail(err)
	case q.Seal != nil:
		var err error
		a.Open, err = m.sealHere(ctx, *q.Seal)
		a.fail(err)
	case q.Search != nil:
		if r := m.running.Of(q.Search.Partition); r != nil {
			a = r.Coordinator.search(ctx, q.Search.For)
		}
	case q.Abort != nil:
		for _, c := range m.running.All() {
			c.abort(q.Abort)
		}
	case q.Marker != nil:
		for i, err := range m.MarkHere(ctx, *q.Marker, q.Partitions) {
			if err == nil {
				a.Marked = append(a.Marked, i)
			}
		}
	}
	return a
}

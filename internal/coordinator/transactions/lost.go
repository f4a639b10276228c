package transactions

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/replication"
)

// search asks the coordinator of a partition of StateTopic which of some transactions it knows.
type search struct {
	Partition int32                   `json:"partition"`
	For       []partition.Transaction `json:"for"`
}

// lostInterval is how often a node looks for lost transactions.
const lostInterval = 10 * time.Second

// watchLost aborts lost transactions in the partitions that this node leads, until ctx ends.
func (m *Manager) watchLost(ctx context.Context) {
	for pause := lostInterval; pace.Sleep(ctx, pause) == nil; {
		pause = lostInterval
		if m.abortLost(ctx) {
			pause = statelog.MaxPause // the next oldest may be lost too
		}
	}
}

// abortLost reports whether it has aborted a transaction.
func (m *Manager) abortLost(ctx context.Context) (aborted bool) {
	v := m.Store.View()
	state, ok := v.Topics.Lookup(StateTopic)
	if !ok || v.Level.Level < featurelevel.Evidence {
		return false
	}
	ask := func(s search) answer {
		node := m.Groups.Leader(peers.PartitionID{TopicID: state.ID, Index: s.Partition})
		a, _ := m.relay.Ask(ctx, node, question{Search: &s}, func() bool { return true }) // a failure has no term
		return a
	}
	overdue := m.overdue()
	for some := range slices.Chunk(slices.Collect(maps.Keys(overdue)), maxMarked) {
		for _, t := range findLost(some, state.Partitions, ask) {
			for i, err := range m.MarkHere(ctx, partition.Marker{Transaction: t, CoordinatorEpoch: -1}, overdue[t]) {
				if p := overdue[t][i]; err == nil {
					aborted = true
					m.Logger.Warn("aborted a transaction that its coordinator has lost", "do", "check whether its other partitions have committed it",
						"producer", t.ProducerID, "topic", p.Topic, "partition", p.Index)
				}
			}
		}
	}
	return aborted
}

// overdue returns each led partition's oldest open transaction, if that has outlasted the longest timeout.
func (m *Manager) overdue() map[partition.Transaction][]txn.Partition {
	found, before := make(map[partition.Transaction][]txn.Partition), m.Now().Add(-m.Config().MaxTimeout).UnixMilli()
	for _, o := range m.Replicas.Partitions() {
		if t, ok := o.Partition.Overdue(before); ok {
			found[t] = append(found[t], txn.Partition{Topic: o.Topic, TopicID: o.ID.TopicID, Index: o.ID.Index})
		}
	}
	return found
}

// findLost reduces open to the transactions that no coordinator knows. It returns none unless all
// coordinators answer, and the term of one of them shows that its log may have lost records.
func findLost(open []partition.Transaction, coordinators int32, ask func(search) answer) []partition.Transaction {
	recovered := false
	for i := range coordinators {
		a := ask(search{i, open})
		if a.Term == 0 {
			return nil
		}
		recovered = recovered || a.Term >= replication.TermGap
		open = slices.DeleteFunc(open, func(t partition.Transaction) bool { return slices.Contains(a.Open, t) })
	}
	if !recovered {
		return nil
	}
	return open
}

// search answers with those of the transactions that are active or committed here. The answer has a term
// only if it is current. Epochs are not compared, because a decision can raise them.
func (c *Coordinator) search(ctx context.Context, wanted []partition.Transaction) (a answer) {
	producers, known := make(map[int64]bool), make(map[int64]int64) // known has numbers by producer id
	for _, t := range wanted {
		producers[t.ProducerID] = true
	}
	states, err := c.List(ctx, func(s txn.State) bool { return producers[s.Producer.ID] && (s.Active() || s.Commits()) })
	if err != nil {
		return a
	}
	for _, s := range states {
		known[s.Producer.ID] = s.Number
	}
	for _, t := range wanted {
		if known[t.ProducerID] == t.Number {
			a.Open = append(a.Open, t)
		}
	}
	a.Term = c.Term
	return a
}

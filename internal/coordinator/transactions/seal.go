package transactions

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// sealing asks a node to store a seal in some partitions of the offsets topic, and to list the open
// transactions that have offsets or records of the sealed topics there.
type sealing struct {
	Seal       group.Seal `json:"seal"`
	Partitions []int32    `json:"partitions,omitempty"`
}

// Seal returns nil once the group offsets of a mirror's sealed topics are final, and no leader reports an open
// transaction in them. Otherwise it says what is left. With abort, it has those transactions aborted.
// Only a partition's own seal keeps new transactions out, so the caller must check the partitions too.
func (m *Manager) Seal(ctx context.Context, v *cluster.View, mirror string, abort bool) error {
	seal, found := coordinator.SealOf(v, mirror)
	if !found {
		return nil
	}
	questions := make(map[int32]question)
	for name, t := range v.Topics.All() {
		if coordinator.Covers(seal, v, name) {
			for node := range m.byLeader(t) {
				questions[node] = question{Seal: &sealing{Seal: seal}}
			}
		}
	}
	delete(questions, 0)
	var err error
	for node, led := range m.byLeader(v.Topics.Get(coordinator.OffsetsTopic)) {
		if node == 0 {
			err = fmt.Errorf("%s/%d has no leader", coordinator.OffsetsTopic, led[0])
		} else {
			questions[node] = question{Seal: &sealing{seal, led}}
		}
	}
	open, failed := m.askAll(ctx, questions)
	if abort && len(open) > 0 {
		clear(questions)
		for node := range m.byLeader(v.Topics.Get(StateTopic)) {
			questions[node] = question{Abort: open}
		}
		_, _ = m.askAll(ctx, questions) // the next call finds what is still open
	}
	switch err = cmp.Or(err, failed); {
	case err != nil:
		return fmt.Errorf("the group offsets are not sealed yet: %w; if this lasts, see raftsman cluster health", err)
	case len(open) > 0:
		return fmt.Errorf("producer %d has records or offsets of sealed topics in an open transaction; if this lasts, see raftsman txn list", open[0].ProducerID)
	}
	return nil
}

// byLeader groups a topic's partitions by their leaders, with 0 for none.
func (m *Manager) byLeader(t cluster.Topic) map[int32][]int32 {
	led := make(map[int32][]int32)
	for i := range t.Partitions {
		node := m.Groups.Leader(peers.PartitionID{TopicID: t.ID, Index: i})
		led[node] = append(led[node], i)
	}
	return led
}

// askAll asks nodes at once, and returns the open transactions in their answers, with the first failure.
func (m *Manager) askAll(ctx context.Context, questions map[int32]question) ([]partition.Transaction, error) {
	open, errs := make([][]partition.Transaction, len(questions)), make([]error, len(questions))
	var wg sync.WaitGroup
	for i, node := range slices.Sorted(maps.Keys(questions)) {
		wg.Go(func() {
			a, err := m.relay.Ask(ctx, node, questions[node], func() bool { return true })
			if open[i], err = a.Open, cmp.Or(err, a.err()); err != nil {
				errs[i] = fmt.Errorf("node %d: %w", node, err)
			}
		})
	}
	wg.Wait()
	return distinct(open), cmp.Or(errs...)
}

func distinct(lists [][]partition.Transaction) []partition.Transaction {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b partition.Transaction) int {
		return cmp.Or(cmp.Compare(a.ProducerID, b.ProducerID), cmp.Compare(a.Number, b.Number))
	})
	return slices.Compact(all)
}

func (m *Manager) sealHere(ctx context.Context, q sealing) ([]partition.Transaction, error) {
	v := m.Store.View()
	open, errs := make([][]partition.Transaction, len(q.Partitions)), make([]error, len(q.Partitions))
	var wg sync.WaitGroup
	for i, index := range q.Partitions {
		wg.Go(func() {
			if open[i], errs[i] = m.sealOffsets(ctx, v, index, q.Seal); errs[i] != nil {
				errs[i] = fmt.Errorf("%s/%d: %w", coordinator.OffsetsTopic, index, errs[i])
			}
		})
	}
	wg.Wait()
	for name, t := range v.Topics.All() {
		if !coordinator.Covers(q.Seal, v, name) {
			continue
		}
		for _, p := range statelog.Led(t, m.Replicas) {
			open = append(open, slices.Collect(maps.Values(p.OpenByProducer())))
		}
	}
	return distinct(open), cmp.Or(errs...)
}

// sealOffsets seals one partition of the offsets topic. A transaction that has just begun there has no number yet.
func (m *Manager) sealOffsets(ctx context.Context, v *cluster.View, index int32, s group.Seal) (open []partition.Transaction, _ error) {
	groups := m.Groups.Of(index)
	p, here := m.Replicas.Get(peers.PartitionID{TopicID: v.Topics.Get(coordinator.OffsetsTopic).ID, Index: index})
	if !here || groups == nil {
		return nil, kerr.NotCoordinator
	}
	before := p.OpenByProducer() // afterwards, a producer may be in a later transaction
	producers, err := groups.Seal(ctx, s)
	for _, id := range producers {
		t := before[id]
		t.ProducerID = id
		open = append(open, t)
	}
	return open, err
}

// abort decides to abort those of the transactions that are ongoing here, as their timeouts would. It does not wait.
func (c *Coordinator) abort(open []partition.Transaction) {
	c.mu.Lock()
	s := c.session
	c.mu.Unlock()
	if s == nil {
		return
	}
	wanted := make(map[partition.Transaction]bool, len(open))
	for _, t := range open {
		wanted[t] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, e := range s.ids {
		if e.Phase == txn.Ongoing && wanted[partition.Transaction{ProducerID: e.Producer.ID, Epoch: e.Producer.Epoch, Number: e.Number}] && s.ctx.Err() == nil {
			s.Logger.Info("aborting a transaction on topics that are sealed for a switch", "transactional_id", id, "producer", e.Producer.ID)
			env := s.env(-1)
			s.store(id, e, e.Veto(env, e.Number).TimeOut(env).State)
		}
	}
}

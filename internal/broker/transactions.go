package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/transactions"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

var _ backend.Transactions = (*Broker)(nil)

// TransactionCoordinator implements backend.Transactions.
func (b *Broker) TransactionCoordinator(ctx context.Context, id string) (int32, error) {
	return b.findCoordinator(ctx, b.Transactions.Topic, id)
}

// InitTransactions implements backend.Transactions.
func (b *Broker) InitTransactions(ctx context.Context, by backend.Transactor, timeout time.Duration) (txn.Producer, error) {
	c, err := b.Transactions.Of(by.ID)
	if err != nil {
		return txn.Nobody, err
	}
	return c.Init(ctx, by.ID, by.Producer, timeout)
}

// AddToTransaction implements backend.Transactions.
func (b *Broker) AddToTransaction(ctx context.Context, by backend.Transactor, partitions []txn.Partition) error {
	c, err := b.Transactions.Of(by.ID)
	if err != nil {
		return err
	}
	return c.Add(ctx, by.ID, by.Producer, partitions, by.Connection)
}

// AddGroupToTransaction implements backend.Transactions.
func (b *Broker) AddGroupToTransaction(ctx context.Context, by backend.Transactor, name string) error {
	p, ok := b.offsetsPartition(name)
	if !ok { // the producer may be the first to use a group
		if _, err := b.GroupCoordinator(ctx, name); err != nil {
			return err
		}
		p, _ = b.offsetsPartition(name)
	}
	return b.AddToTransaction(ctx, by, []txn.Partition{p})
}

func (b *Broker) offsetsPartition(name string) (p txn.Partition, ok bool) {
	t, ok := b.Store.View().Topics.Lookup(coordinator.OffsetsTopic)
	if !ok {
		return p, false
	}
	return txn.Partition{Topic: coordinator.OffsetsTopic, TopicID: t.ID, Index: group.Coordinates(name, t.Partitions)}, true
}

// EndTransaction implements backend.Transactions.
func (b *Broker) EndTransaction(ctx context.Context, by backend.Transactor, commit bool) (txn.Producer, error) {
	c, err := b.Transactions.Of(by.ID)
	if err != nil {
		return txn.Nobody, err
	}
	next, err := c.End(ctx, transactions.Ending{ID: by.ID, Producer: by.Producer, Commit: commit, Bump: by.V2, Connection: by.Connection})
	if errors.Is(err, transactions.ErrSuperseded) {
		err = backend.ErrSuperseded
	}
	return next, err
}

// DescribeTransaction implements backend.Transactions.
func (b *Broker) DescribeTransaction(ctx context.Context, id string) (txn.State, error) {
	c, err := b.Transactions.Of(id)
	if err != nil {
		return txn.Unknown, err
	}
	return c.Describe(ctx, id)
}

// Enlist implements backend.Transactions.
func (b *Broker) Enlist(ctx context.Context, by backend.Transactor, partitions []txn.Partition) (int64, error) {
	return b.Transactions.Enlist(ctx, transactions.Enlistment{ID: []byte(by.ID), Producer: by.Producer, Partitions: partitions, Add: by.V2})
}

// CommitInTransaction implements backend.Transactions.
func (b *Broker) CommitInTransaction(ctx context.Context, by backend.Transactor, c backend.GroupClient, req *kmsg.OffsetCommitRequest, done func(kmsg.Response, error)) {
	p, _ := b.offsetsPartition(req.Group)
	replica, here := b.Replicas.Get(peers.PartitionID{TopicID: p.TopicID, Index: p.Index})
	if !here || !replica.Takes() {
		done(nil, kerr.NotCoordinator)
		return
	}
	t := group.Transaction{ProducerID: by.Producer.ID, Epoch: by.Producer.Epoch, Number: replica.OpenNumber(by.Producer.ID, by.Producer.Epoch)}
	if t.Number == 0 {
		var err error
		if t.Number, err = b.Enlist(ctx, by, []txn.Partition{p}); err != nil {
			done(nil, err)
			return
		}
	}
	b.Coordinate(req.Group, c, group.TxnCommit{OffsetCommitRequest: req, Transaction: t}, b.vetoRefusedOffsets(by.ID, t.Number, done))
}

// AbortInPartition implements backend.Transactions.
func (b *Broker) AbortInPartition(ctx context.Context, producer txn.Producer, coordinatorEpoch int32, p txn.Partition) error {
	if m := b.Store.View().Topics.Get(p.Topic).Mirror; m.Active() && m.State != cluster.TopicSealed {
		return kafkaError(partition.ErrMirrored)
	}
	marker := partition.Marker{Transaction: partition.Transaction{ProducerID: producer.ID, Epoch: producer.Epoch}, CoordinatorEpoch: coordinatorEpoch}
	err := b.Transactions.MarkHere(ctx, marker, []txn.Partition{p})[0]
	if errors.As(err, new(*kerr.Error)) {
		return err
	}
	return kafkaError(err)
}

// ListTransactions implements backend.Transactions.
func (b *Broker) ListTransactions(ctx context.Context, match func(txn.State) bool) ([]txn.Summary, tagged.Coverage, error) {
	var mu sync.Mutex
	var parts [][]txn.Summary
	covered := tagged.Coverage{Partitions: b.Store.View().Topics.Get(transactions.StateTopic).Partitions}
	err := b.eachCoordinator(func(index int32, c *transactions.Coordinator) error {
		found, err := c.Summarize(ctx, match)
		if mu.Lock(); err == nil {
			parts = append(parts, found)
			covered.Listed = append(covered.Listed, index)
		}
		mu.Unlock()
		return err
	})
	return slices.Concat(parts...), covered, err
}

// HoldCommits implements backend.Transactions.
func (b *Broker) HoldCommits(ctx context.Context, h txn.Hold) (quiets []txn.Quiet, err error) {
	var mu sync.Mutex
	err = b.eachCoordinator(func(index int32, c *transactions.Coordinator) error {
		q, err := c.Hold(ctx, h)
		if mu.Lock(); err == nil {
			q.Partition = index
			quiets = append(quiets, q)
		}
		mu.Unlock()
		return err
	})
	return quiets, err
}

// eachCoordinator calls f for all on this node at once. One that has moved meanwhile is another
// node's to ask.
func (b *Broker) eachCoordinator(f func(index int32, c *transactions.Coordinator) error) error {
	all, err := b.Transactions.All()
	errs := make(chan error, len(all))
	for index, c := range all {
		go func() { errs <- f(index, c) }()
	}
	for range all {
		if one := <-errs; one != nil && one != kerr.NotCoordinator {
			err = one
		}
	}
	return err
}

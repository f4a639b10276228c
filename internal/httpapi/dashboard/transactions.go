package dashboard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// hangingState is the state of a transaction that its partitions have open, and no coordinator knows. It has no id.
const hangingState = "Hanging"

// transactions lists the transactional ids, or only those with an open transaction, and then the hanging transactions.
func (k *kafkaSide) transactions(ctx context.Context, look Look, open bool) (any, error) {
	if _, err := k.admin(); err != nil { // it opens the client
		return nil, err
	}
	all, err := clientutil.ListTransactions(ctx, k.client, nil, open)
	if err != nil {
		return nil, err
	}
	for topic, partitions := range suspectPartitions(look, all) {
		hanging, err := k.hangingIn(ctx, topic, partitions)
		if err != nil {
			return nil, err
		}
		all = append(all, hanging...)
	}
	return all, nil
}

// suspectPartitions returns, by topic, where to look for hanging transactions. Asking all partitions would cost too
// much. But each node reports its oldest open transaction, and one that hangs soon is the oldest.
func suspectPartitions(look Look, known []clientutil.Transaction) map[string][]int32 {
	suspects := make(map[string]bool)
	for _, condition := range look.Conditions {
		oldest := condition.OpenTransaction
		if oldest == nil {
			continue
		}
		owns := func(t clientutil.Transaction) bool {
			return t.Producer == oldest.Producer && slices.Contains(t.Partitions[oldest.Topic], oldest.Partition)
		}
		if !slices.ContainsFunc(known, owns) {
			suspects[oldest.Topic] = true
		}
	}
	partitions := make(map[string][]int32)
	for _, p := range look.Partitions {
		if suspects[p.Topic] && p.Leader >= 0 {
			partitions[p.Topic] = append(partitions[p.Topic], p.Partition)
		}
	}
	return partitions
}

// hangingIn asks twice, because a transaction that ends between the responses of leader and coordinator has no id either.
func (k *kafkaSide) hangingIn(ctx context.Context, topic string, partitions []int32) ([]clientutil.Transaction, error) {
	before, err := clientutil.OpenTransactions(ctx, k.client, topic, partitions)
	if err != nil {
		return nil, err
	}
	after, err := clientutil.OpenTransactions(ctx, k.client, topic, partitions)
	if err != nil {
		return nil, err
	}
	var hanging []clientutil.Transaction
	for _, o := range after {
		if o.ID != nil || o.Mirrored || !slices.Contains(before, o) {
			continue
		}
		i := slices.IndexFunc(hanging, func(t clientutil.Transaction) bool { return t.Producer == o.Producer })
		if i < 0 {
			i = len(hanging)
			hanging = append(hanging, clientutil.Transaction{State: hangingState, Producer: o.Producer, Epoch: o.Epoch, Partitions: make(map[string][]int32)})
		}
		hanging[i].Partitions[topic] = append(hanging[i].Partitions[topic], o.Partition)
	}
	return hanging, nil
}

// transactions leaves out the ids and the topics that the viewer may not describe. A hanging transaction needs Read
// on its topic, as for a Kafka client.
func (v *viewer) transactions(all []clientutil.Transaction) []clientutil.Transaction {
	visible := []clientutil.Transaction{}
	for _, t := range all {
		t.Partitions = visibleTopics(v, t.Partitions)
		seen := v.sees(auth.Describe, auth.TransactionalID(t.ID))
		if t.State == hangingState {
			maps.DeleteFunc(t.Partitions, func(topic string, _ []int32) bool { return !v.sees(auth.Read, auth.Topic(topic)) })
			seen = len(t.Partitions) > 0
		}
		if seen {
			visible = append(visible, t)
		}
	}
	return visible
}

type abortRequest struct {
	ID   string           `json:"id"`
	Seen *transactionSeen `json:"seen"`
}

// transactionSeen tells one transaction of an id from the next.
type transactionSeen struct {
	Producer int64     `json:"producer"`
	Epoch    int16     `json:"epoch"`
	Started  time.Time `json:"started"`
}

// is takes an open transaction.
func (seen transactionSeen) is(t clientutil.Transaction) bool {
	return t.Producer == seen.Producer && t.Epoch == seen.Epoch && t.Started.Equal(seen.Started)
}

// abort aborts the id's open transaction, unless that is another than the one that was seen.
func (in abortRequest) abort(ctx context.Context, client *kgo.Client) (clientutil.Transaction, error) {
	t, err := clientutil.DescribeTransaction(ctx, kadm.NewClient(client), in.ID)
	if err != nil || t.Started == nil {
		return t, err
	}
	if in.Seen != nil && !in.Seen.is(t) {
		return t, changedf("that transaction has ended, and %q has begun another, which was left alone", in.ID)
	}
	return t, clientutil.Fence(ctx, client, t)
}

func abortTransaction(ctx context.Context, c *call, in abortRequest) (any, error) {
	if err := c.authorize(auth.Write, auth.TransactionalID(in.ID)); err != nil {
		return nil, err
	}
	client, err := c.d.kafka.open()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	t, err := in.abort(ctx, client)
	switch {
	case errors.Is(err, clientutil.ErrNoTransaction):
		err = unknownError{err}
	case errors.Is(err, clientutil.ErrDecided):
		err = badRequest{err}
	case err == nil && t.Started == nil:
		err = badRequest{fmt.Errorf("the transaction has already ended (%s)", t.State)}
	}
	return nil, c.audit(auth.TransactionalID(in.ID), "abort", err)
}

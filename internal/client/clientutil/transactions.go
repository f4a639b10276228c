package clientutil

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// Errors of DescribeTransaction and AbortTransaction.
var (
	ErrNoTransaction = errors.New("does not exist")
	ErrDecided       = errors.New("the transaction is decided")
)

// Transaction is a transactional id with its latest transaction.
type Transaction struct {
	ID          string             `json:"id"`
	State       string             `json:"state"`
	Producer    int64              `json:"producer"`
	Epoch       int16              `json:"epoch"`
	Coordinator int32              `json:"coordinator"`
	TimeoutMS   int32              `json:"timeout_ms"`
	Started     *time.Time         `json:"started"` // null unless it is open
	Partitions  map[string][]int32 `json:"partitions"`
}

// openStates are those of a transaction that has begun and is not complete.
var openStates = []string{"Ongoing", "PrepareCommit", "PrepareAbort"}

func transactionOf(d kadm.DescribedTransaction) Transaction {
	t := Transaction{
		ID: d.TxnID, State: d.State, Producer: d.ProducerID, Epoch: d.ProducerEpoch, Coordinator: d.Coordinator,
		TimeoutMS: d.TimeoutMillis, Partitions: make(map[string][]int32),
	}
	if slices.Contains(openStates, d.State) && d.StartTimestamp >= 0 {
		t.Started = new(time.UnixMilli(d.StartTimestamp).UTC())
	}
	for _, topic := range d.Topics.Sorted() {
		t.Partitions[topic.Topic] = topic.Partitions
	}
	return t
}

// DescribeTransaction describes one transactional id.
func DescribeTransaction(ctx context.Context, adm *kadm.Client, id string) (Transaction, error) {
	all, err := describeTransactions(ctx, adm, id)
	if err = cmp.Or(err, all[id].Err); errors.Is(err, kerr.TransactionalIDNotFound) {
		return Transaction{}, fmt.Errorf("transactional id %q %w; raftsman txn list shows all", id, ErrNoTransaction)
	} else if err != nil {
		return Transaction{}, fmt.Errorf("describe transactional id %q: %w", id, err)
	}
	return transactionOf(all[id]), nil
}

func describeTransactions(ctx context.Context, adm *kadm.Client, ids ...string) (all kadm.DescribedTransactions, err error) {
	err = AwaitCoordinator(ctx, func() (err error) {
		all, err = adm.DescribeTransactions(ctx, ids...)
		return err
	})
	return all, err
}

// FirstShardError returns the first cause of a request that failed at several nodes.
func FirstShardError(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
}

// describedAtOnce bounds a request.
const describedAtOnce = 1000

// ListTransactions describes the ids of some producers, or with nil of all. It fails if a part is missing.
func ListTransactions(ctx context.Context, client *kgo.Client, producers []int64, open bool) ([]Transaction, error) {
	var states []string
	if open {
		states = openStates
	}
	listed, err := listTransactionalIDs(ctx, client, producers, states)
	if err != nil {
		return nil, fmt.Errorf("list transactions: %w", err)
	}
	all := []Transaction{}
	for ids := range slices.Chunk(listed, describedAtOnce) {
		described, err := describeTransactions(ctx, kadm.NewClient(client), ids...)
		if err != nil {
			return nil, fmt.Errorf("describe transactions: %w", err)
		}
		for _, d := range described.Sorted() {
			switch {
			case errors.Is(d.Err, kerr.TransactionalIDNotFound): // it has just expired
			case d.Err != nil:
				return nil, fmt.Errorf("describe transactional id %q: %w", d.TxnID, d.Err)
			case !open || slices.Contains(openStates, d.State):
				all = append(all, transactionOf(d))
			}
		}
	}
	return all, nil
}

// OpenTransaction is a transaction as a partition knows it.
type OpenTransaction struct {
	Partition   int32 `json:"partition"`
	FirstOffset int64 `json:"first_offset"`
	Producer    int64 `json:"producer"`
	Epoch       int16 `json:"epoch"`
	// ID is null if no coordinator has a transaction of the producer with this partition.
	ID *string `json:"id"`
	// Mirrored says that the transaction is one of a mirror's source.
	Mirrored bool `json:"mirrored,omitempty"`
}

// OpenTransactions asks the leaders of some partitions, and then the coordinators for the ids.
func OpenTransactions(ctx context.Context, client *kgo.Client, topic string, partitions []int32) ([]OpenTransaction, error) {
	var chosen kadm.TopicsSet
	chosen.Add(topic, partitions...)
	described, err := kadm.NewClient(client).DescribeProducers(ctx, chosen)
	err = FirstShardError(err)
	described.EachPartition(func(p kadm.DescribedProducersPartition) { err = cmp.Or(err, p.Err) })
	if err != nil {
		return nil, fmt.Errorf("describe the producers of topic %q: %w", topic, err)
	}
	all := []OpenTransaction{}
	var producers []int64
	for _, p := range described.SortedProducers() {
		if p.CurrentTxnStartOffset >= 0 {
			mirrored := Mirrored(described[topic].Partitions[p.Partition])
			all = append(all, OpenTransaction{Partition: p.Partition, FirstOffset: p.CurrentTxnStartOffset, Producer: p.ProducerID, Epoch: p.ProducerEpoch, Mirrored: mirrored})
			producers = append(producers, p.ProducerID)
		}
	}
	if len(all) == 0 {
		return all, nil
	}
	known, err := ListTransactions(ctx, client, producers, true)
	for i, o := range all {
		at := slices.IndexFunc(known, func(t Transaction) bool {
			return t.Producer == o.Producer && slices.Contains(t.Partitions[topic], o.Partition)
		})
		if at >= 0 && !o.Mirrored {
			all[i].ID = &known[at].ID
		}
	}
	return all, err
}

// busyPause is the wait before a coordinator is asked again that still writes markers.
const busyPause = 100 * time.Millisecond

// AbortTransaction aborts an id's open transaction, if it has one, by fencing its producer. It
// returns the transaction as it was before.
func AbortTransaction(ctx context.Context, client *kgo.Client, id string) (Transaction, error) {
	t, err := DescribeTransaction(ctx, kadm.NewClient(client), id)
	if err != nil || t.Started == nil {
		return t, err
	}
	return t, Fence(ctx, client, t)
}

// Fence aborts an open transaction that was just described, by fencing its producer.
func Fence(ctx context.Context, client *kgo.Client, t Transaction) error {
	if t.State != "Ongoing" {
		return fmt.Errorf("%w (%s), and ends when its partitions have leaders: see raftsman cluster health", ErrDecided, t.State)
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = &t.ID
	req.TransactionTimeoutMillis = 1 // its next producer sets its own
	for {
		err := AwaitCoordinator(ctx, func() error {
			resp, err := req.RequestWith(ctx, client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		if err == nil {
			return nil
		}
		if !errors.Is(err, kerr.ConcurrentTransactions) || pace.Sleep(ctx, busyPause) != nil {
			return fmt.Errorf("abort the transaction of %q: %w", t.ID, err)
		}
	}
}

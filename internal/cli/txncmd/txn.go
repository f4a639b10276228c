// Package txncmd has the commands that list, describe and abort transactions.
package txncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// New returns raftsman txn.
func New() *cobra.Command {
	return cmdutil.Group("txn", "List, describe and abort transactions", newList(), newDescribe(), newAbort())
}

// transaction is a transactional id with its latest transaction.
type transaction struct {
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

func transactionOf(d kadm.DescribedTransaction) transaction {
	t := transaction{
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

func (t transaction) age() string {
	if t.Started == nil {
		return "-"
	}
	return max(time.Since(*t.Started), 0).Round(100 * time.Millisecond).String()
}

func describe(ctx context.Context, adm *kadm.Client, id string) (transaction, error) {
	all, err := adm.DescribeTransactions(ctx, id)
	if err = cmp.Or(firstShard(err), all[id].Err); errors.Is(err, kerr.TransactionalIDNotFound) {
		return transaction{}, fmt.Errorf("transactional id %q does not exist; raftsman txn list shows all", id)
	} else if err != nil {
		return transaction{}, fmt.Errorf("describe transactional id %q: %w", id, err)
	}
	return transactionOf(all[id]), nil
}

func firstShard(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
}

func newDescribe() *cobra.Command {
	var (
		kafka cmdutil.KafkaFlags
		view  output.View
	)
	cmd := &cobra.Command{
		Use:     "describe ID",
		Short:   "Show a transactional id's state, age and partitions",
		Example: "  raftsman txn describe billing-0",
		Args:    cmdutil.ExactArgs("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return view.Run(cmd, kafka.Look(cmd, func(ctx context.Context, adm *kadm.Client) (output.Frame, error) {
				t, err := describe(ctx, adm, args[0])
				return output.Frame{Value: t, Table: t.table}, err
			}), nil)
		},
	}
	kafka.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func (t transaction) table(w io.Writer) {
	output.Cells(w, "id", t.ID)
	output.Cells(w, "state", t.State)
	output.Cells(w, "open for", t.age())
	output.Cells(w, "timeout", time.Duration(t.TimeoutMS)*time.Millisecond)
	output.Cells(w, "producer", t.Producer)
	output.Cells(w, "epoch", t.Epoch)
	output.Cells(w, "coordinator", t.Coordinator)
	for _, topic := range slices.Sorted(maps.Keys(t.Partitions)) {
		output.Cells(w, "partitions of "+topic, output.Numbers(t.Partitions[topic]))
	}
}

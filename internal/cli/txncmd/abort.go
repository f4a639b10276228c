package txncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// aborted is the result of raftsman txn abort.
type aborted struct {
	ID         string             `json:"id,omitempty"`
	Producer   int64              `json:"producer"`
	Partitions map[string][]int32 `json:"partitions"` // empty if nothing was open
}

func newAbort() *cobra.Command {
	var (
		kafka    cmdutil.KafkaFlags
		format   output.Format
		topic    string
		producer int64
		confirm  cmdutil.Confirmation
	)
	cmd := &cobra.Command{
		Use:   "abort {ID | --topic TOPIC --producer N}",
		Short: "Abort an open transaction",
		Long: `Aborts the open transaction of a transactional id in all its partitions, and fences its
producer, which must then be restarted. A commit that arrives first is not undone. The command
asks first, and a script needs --yes.

A transaction that raftsman txn list --topic shows without an id has lost its coordinator's
state. Abort it with --topic and --producer.`,
		Example: `  raftsman txn abort billing-0
  raftsman txn abort --topic orders --producer 4001`,
		RunE: func(cmd *cobra.Command, args []string) error {
			byID := len(args) == 1 && topic == "" && producer < 0
			if !byID && (len(args) > 0 || topic == "" || producer < 0) {
				return exitcode.Invalid(errors.New("give one transactional id, or both --topic and --producer"))
			}
			if !confirm.Given() {
				var open aborted
				err := kafka.AdminWith(cmd, nil, func(ctx context.Context, _ *kadm.Client, client *kgo.Client) (err error) {
					open, err = findOpen(ctx, client, args, topic, producer)
					return err
				})
				if err != nil {
					return err
				}
				if len(open.Partitions) == 0 {
					return output.Render(cmd, format, open, open.table)
				}
				if err := confirm.Confirm(cmd, open.question()); err != nil {
					return err
				}
			}
			return kafka.AdminWith(cmd, nil, func(ctx context.Context, _ *kadm.Client, client *kgo.Client) (err error) {
				var a aborted
				if byID {
					a, err = abortID(ctx, client, args[0])
				} else {
					a, err = abortOrphan(ctx, client, topic, producer)
				}
				if err != nil {
					return err
				}
				return output.Render(cmd, format, a, a.table)
			})
		},
	}
	cmd.Flags().StringVar(&topic, "topic", "", "the topic in which a transaction without an id is open")
	cmd.Flags().Int64Var(&producer, "producer", -1, "the producer id of that transaction")
	cmdutil.CompleteFlag(cmd, "topic", kafka.CompleteTopics)
	confirm.Bind(cmd)
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func (a aborted) table(w io.Writer) {
	switch {
	case len(a.Partitions) == 0:
		fmt.Fprintf(w, "producer %d has no open transaction\n", a.Producer)
	case a.ID != "":
		fmt.Fprintf(w, "fenced producer %d of %q; its transaction has ended\n", a.Producer, a.ID)
	default:
		fmt.Fprintf(w, "aborted the transaction of producer %d\n", a.Producer)
	}
}

func (a aborted) question() string {
	topics := strings.Join(slices.Sorted(maps.Keys(a.Partitions)), ", ")
	return fmt.Sprintf("Abort the transaction of producer %d, and discard its records and offsets in %s?", a.Producer, textio.Printable(topics))
}

// findOpen returns what the command would abort: by the id in args, or else by topic and producer.
func findOpen(ctx context.Context, client *kgo.Client, args []string, topic string, producer int64) (aborted, error) {
	if len(args) == 1 {
		t, err := clientutil.DescribeTransaction(ctx, kadm.NewClient(client), args[0])
		return aborted{ID: args[0], Producer: t.Producer, Partitions: t.Partitions}, err
	}
	a := aborted{Producer: producer, Partitions: make(map[string][]int32)}
	open, err := findOrphan(ctx, client, topic, producer)
	for _, o := range open {
		a.Partitions[topic] = append(a.Partitions[topic], o.Partition)
	}
	return a, err
}

func abortID(ctx context.Context, client *kgo.Client, id string) (aborted, error) {
	t, err := clientutil.AbortTransaction(ctx, client, id)
	if errors.Is(err, clientutil.ErrDecided) {
		err = exitcode.With(exitcode.Refused, err)
	}
	return aborted{ID: id, Producer: t.Producer, Partitions: t.Partitions}, err
}

// findOrphan returns a producer's open transactions in a topic, and fails if anything else may still end them.
func findOrphan(ctx context.Context, client *kgo.Client, topic string, producer int64) ([]clientutil.OpenTransaction, error) {
	open, err := openIn(ctx, client, topic)
	if err != nil {
		return nil, err
	}
	open = slices.DeleteFunc(open, func(o clientutil.OpenTransaction) bool { return o.Producer != producer })
	if slices.ContainsFunc(open, func(o clientutil.OpenTransaction) bool { return o.Mirrored }) {
		return nil, exitcode.With(exitcode.Refused, fmt.Errorf("topic %q is mirrored, so the transaction ends when its marker is copied: check raftsman mirror status, or abort it at the source", topic))
	}
	if i := slices.IndexFunc(open, func(o clientutil.OpenTransaction) bool { return o.ID != nil }); i >= 0 {
		return nil, exitcode.With(exitcode.Refused, fmt.Errorf("the transaction belongs to the id %q, and could still commit elsewhere: abort it by that id", *open[i].ID))
	}
	return open, nil
}

func abortOrphan(ctx context.Context, client *kgo.Client, topic string, producer int64) (aborted, error) {
	a := aborted{Producer: producer, Partitions: make(map[string][]int32)}
	open, err := findOrphan(ctx, client, topic, producer)
	if err != nil {
		return a, err
	}
	for _, o := range open {
		written, err := kadm.NewClient(client).WriteTxnMarkers(ctx, kadm.TxnMarkers{ProducerID: producer, ProducerEpoch: o.Epoch, CoordinatorEpoch: -1, Topics: kadm.TopicsSet{topic: {o.Partition: {}}}})
		err = clientutil.FirstShardError(err)
		written.EachPartition(func(p kadm.TxnMarkersPartitionResponse) { err = cmp.Or(err, p.Err) })
		if err != nil {
			return a, fmt.Errorf("abort the transaction in partition %d: %w", o.Partition, err)
		}
		a.Partitions[topic] = append(a.Partitions[topic], o.Partition)
	}
	return a, nil
}

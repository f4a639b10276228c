package txncmd

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

func newList() *cobra.Command {
	var (
		kafka cmdutil.KafkaFlags
		view  output.View
		open  bool
		topic string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List transactional ids, or the transactions that are open in a topic",
		Long: `Lists the transactional ids with the state of their latest transaction. With --topic it
asks the topic's partitions instead, and lists the transactions at which read_committed
consumers wait there.`,
		Example: `  raftsman txn list --open
  raftsman txn list --topic orders`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return view.Run(cmd, kafka.LookWith(cmd, func(ctx context.Context, _ *kadm.Client, client *kgo.Client) (output.Frame, error) {
				if topic != "" {
					all, err := openIn(ctx, client, topic)
					return output.Frame{Value: all, Table: func(w io.Writer) { openTable(w, all) }}, err
				}
				all, err := clientutil.ListTransactions(ctx, client, nil, open)
				return output.Frame{Value: all, Table: func(w io.Writer) { listTable(w, all) }}, err
			}), nil)
		},
	}
	cmd.Flags().BoolVar(&open, "open", false, "only ids whose transaction has begun and is not complete")
	cmd.Flags().StringVar(&topic, "topic", "", "list the open transactions in this topic's partitions")
	cmdutil.CompleteFlag(cmd, "topic", kafka.CompleteTopics)
	kafka.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func listTable(w io.Writer, all []clientutil.Transaction) {
	output.Heading(w, "ID", output.Essential("STATE"), "OPEN FOR", output.Minor("PRODUCER"), output.Minor("EPOCH"), "PARTITIONS", "COORDINATOR")
	for _, t := range all {
		partitions := 0
		for _, some := range t.Partitions {
			partitions += len(some)
		}
		output.Cells(w, t.ID, t.State, age(t), t.Producer, t.Epoch, partitions, t.Coordinator)
	}
}

func openIn(ctx context.Context, client *kgo.Client, topic string) ([]clientutil.OpenTransaction, error) {
	t, err := cmdutil.TopicMetadata(ctx, kadm.NewClient(client), topic)
	if err != nil {
		return nil, err
	}
	return clientutil.OpenTransactions(ctx, client, topic, t.Partitions.Numbers())
}

func openTable(w io.Writer, all []clientutil.OpenTransaction) {
	output.Heading(w, "PARTITION", "FIRST OFFSET", "PRODUCER", output.Minor("EPOCH"), "ID")
	for _, o := range all {
		if o.Mirrored {
			o.ID = new("(mirrored)")
		}
		output.Cells(w, o.Partition, o.FirstOffset, o.Producer, o.Epoch, *cmp.Or(o.ID, new("-")))
	}
}

// Package txncmd has the commands that list, describe and abort transactions.
package txncmd

import (
	"context"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// New returns raftsman txn.
func New() *cobra.Command {
	return cmdutil.Group("txn", "List, describe and abort transactions", newList(), newDescribe(), newAbort())
}

func age(t clientutil.Transaction) string {
	if t.Started == nil {
		return "-"
	}
	return units.Span(time.Since(*t.Started))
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
				t, err := clientutil.DescribeTransaction(ctx, adm, args[0])
				return output.Frame{Value: t, Table: func(w io.Writer) { describeTable(w, t) }}, err
			}), nil)
		},
	}
	kafka.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func describeTable(w io.Writer, t clientutil.Transaction) {
	output.Cells(w, "id", t.ID)
	output.Cells(w, "state", t.State)
	output.Cells(w, "open for", age(t))
	output.Cells(w, "timeout", time.Duration(t.TimeoutMS)*time.Millisecond)
	output.Cells(w, "producer", t.Producer)
	output.Cells(w, "epoch", t.Epoch)
	output.Cells(w, "coordinator", t.Coordinator)
	for _, topic := range slices.Sorted(maps.Keys(t.Partitions)) {
		output.Cells(w, "partitions of "+topic, output.Numbers(t.Partitions[topic]))
	}
}

package clustercmd

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

func NewPartition() *cobra.Command {
	return cmdutil.Group("partition", "List, move and recover partitions", newPartitionList(), newMove(), newTransfer(), newPartitionRecover())
}

func newPartitionList() *cobra.Command {
	var (
		to          cmdutil.HTTPFlags
		view        output.View
		topic, node string
		problems    bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List partitions with their leaders and replicas",
		Example: `  raftsman partition list --topic orders
  raftsman partition list --node 2 --problems
  raftsman partition list --problems --watch`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			query := url.Values{}
			if topic != "" {
				query.Set("topic", topic)
			}
			if node != "" {
				if _, err := nodeNumber(node); err != nil {
					return err
				}
				query.Set("node", node)
			}
			return view.Run(cmd, func() (output.Frame, error) {
				list := []health.Partition{}
				err := to.GetJSON(cmd, "/partitions?"+query.Encode(), &list)
				if topic != "" && cmdutil.HasStatus(err, http.StatusNotFound) {
					return output.Frame{}, missingTopic(&to, cmd, topic)
				}
				if err != nil {
					return output.Frame{}, err
				}
				if problems {
					list = slices.DeleteFunc(list, func(p health.Partition) bool { return notes(&p) == "-" })
				}
				return output.Frame{Value: list, Table: func(w io.Writer) { partitionTable(w, list) }}, nil
			}, nil)
		},
	}
	f := cmd.Flags()
	f.StringVar(&topic, "topic", "", "only partitions of this topic")
	f.StringVar(&node, "node", "", "only partitions with a replica on this node")
	f.BoolVar(&problems, "problems", false, "only partitions that are offline, under-replicated or moving")
	to.Bind(cmd)
	view.Bind(cmd)
	cmdutil.CompleteFlag(cmd, "topic", to.CompleteTopics)
	cmdutil.CompleteFlag(cmd, "node", to.CompleteNodes)
	return cmd
}

// missingTopic says that a topic does not exist, and which one may be meant.
func missingTopic(h *cmdutil.HTTPFlags, cmd *cobra.Command, topic string) error {
	var all []health.Partition
	if err := h.GetJSON(cmd, "/partitions", &all); err != nil {
		return err
	}
	var names []string
	for _, p := range all {
		names = append(names, p.Topic)
	}
	return cmdutil.NoTopic(topic, names)
}

func partitionTable(w io.Writer, list []health.Partition) {
	output.Heading(w, "PARTITION", "LEADER", output.Minor("TERM"), "REPLICAS", "IN SYNC", "SIZE", output.Essential("NOTES"))
	for i := range list {
		p := &list[i]
		leader, size, note := cellsOf(p, p.Bytes)
		output.Cells(w, p.TP(), leader, p.Term, output.Numbers(p.Replicas), output.Numbers(p.InSync), size, note)
	}
}

// cellsOf returns what the tables of partitions and of shards have in common.
func cellsOf(p *health.Partition, bytes int64) (leader any, size string, note any) {
	leader, size, note = output.Bad("none"), "-", "-"
	if p.Leader > 0 {
		leader = p.Leader
	}
	if bytes > 0 {
		size = health.Size(bytes)
	}
	if text := notes(p); text != "-" {
		note = output.Warn(text)
	}
	return leader, size, note
}

// notes says what is not as it should be, or "-".
func notes(p *health.Partition) string {
	var out []string
	if len(p.Replicas) == 0 {
		out = append(out, "not placed")
	} else if p.Leader < 0 {
		out = append(out, "no leader")
	}
	if p.Moving {
		out = append(out, "moving")
	}
	for _, s := range []struct {
		what  string
		nodes []int32
	}{{"away", p.Offline}, {"wiped", p.Wiped}, {"behind", p.Lagging}} {
		if len(s.nodes) > 0 {
			out = append(out, s.what+" "+output.Numbers(s.nodes))
		}
	}
	return output.OrDash(strings.Join(out, "; "))
}

// parsePartition reads TOPIC/PARTITION, or the same as two arguments.
func parsePartition(args []string) (tp cluster.TopicPartition, err error) {
	text := strings.Join(args, "/")
	topic, number, ok := strings.Cut(text, "/")
	n, nerr := strconv.ParseInt(number, 10, 32)
	if !ok || nerr != nil || n < 0 || cluster.ValidateTopicName(topic) != nil {
		return tp, exitcode.Invalid(fmt.Errorf("%q is not TOPIC/PARTITION, as in orders/3", strings.Join(args, " ")))
	}
	return cluster.TopicPartition{Topic: topic, Partition: int32(n)}, nil
}

func newMove() *cobra.Command {
	var (
		ask   OpFlags
		nodes []int32
	)
	cmd := &cobra.Command{
		Use:   "move TOPIC/PARTITION --to NODE,NODE,...",
		Short: "Move a partition's replicas to the given nodes",
		Long: `Moves a partition's replicas to the given nodes, the preferred leader first. New
replicas catch up before old ones are removed, so the partition stays available.` + opHelp,
		Example: `  raftsman partition move orders/3 --to 1,4,5
  raftsman partition move orders/3 --to 1,4,5 --no-wait`,
		RunE: func(cmd *cobra.Command, args []string) error {
			tp, err := parsePartition(args)
			if err != nil {
				return err
			}
			return ask.run(cmd, cluster.Op{Kind: cluster.OpMove, Topic: tp.Topic, Partition: tp.Partition, Replicas: nodes})
		},
	}
	cmd.Flags().Int32SliceVar(&nodes, "to", nil, "target nodes, the preferred leader first (required)")
	ask.bind(cmd)
	required(cmd, "to")
	cmd.ValidArgsFunction = ask.To.CompletePartitions
	return cmd
}

func newTransfer() *cobra.Command {
	var (
		ask  OpFlags
		node int32
	)
	cmd := &cobra.Command{
		Use:     "transfer TOPIC/PARTITION --to NODE",
		Short:   "Make one of a partition's replicas its leader",
		Long:    "Transfers a partition's leadership to the replica on the given node." + opHelp,
		Example: "  raftsman partition transfer orders/3 --to 2",
		RunE: func(cmd *cobra.Command, args []string) error {
			tp, err := parsePartition(args)
			if err != nil {
				return err
			}
			return ask.run(cmd, cluster.Op{Kind: cluster.OpTransfer, Topic: tp.Topic, Partition: tp.Partition, Node: node})
		},
	}
	cmd.Flags().Int32Var(&node, "to", 0, "the new leader's node (required)")
	ask.bind(cmd)
	required(cmd, "to")
	cmd.ValidArgsFunction = ask.To.CompletePartitions
	cmdutil.CompleteFlag(cmd, "to", ask.To.CompleteNodes)
	return cmd
}

func required(cmd *cobra.Command, flag string) {
	if err := cmd.MarkFlagRequired(flag); err != nil {
		panic(fmt.Sprintf("BUG: %v", err))
	}
}

package clustercmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// NewShard returns the commands about shards.
func NewShard() *cobra.Command {
	return cmdutil.Group("shard", "List, move and merge the raft groups that partitions share", newShardList(), newShardDescribe(), newShardMove(), newShardTransfer(), newShardMerge())
}

// shard is a shard with its partitions.
type shard struct {
	health.Shard
	Partitions int   `json:"partitions"`
	Bytes      int64 `json:"bytes"`

	members []health.Partition
}

// getShards returns the shards in order.
func getShards(to *cmdutil.HTTPFlags, cmd *cobra.Command) ([]shard, error) {
	var partitions []health.Partition
	if err := to.GetJSON(cmd, "/partitions", &partitions); err != nil {
		return nil, err
	}
	slices.SortStableFunc(partitions, func(a, b health.Partition) int { return cmp.Compare(a.Shard, b.Shard) })
	all := []shard{}
	for _, p := range partitions {
		if p.Shard == 0 {
			continue
		}
		if len(all) == 0 || all[len(all)-1].Number != p.Shard {
			all = append(all, shard{Shard: health.Shard{Number: p.Shard, Leader: p.Leader, Term: p.Term, Replicas: p.Replicas, InSync: p.InSync}})
		}
		s := &all[len(all)-1]
		s.members, s.Partitions, s.Bytes = append(s.members, p), s.Partitions+1, s.Bytes+p.Bytes
	}
	var keys []health.Shard
	if err := to.GetJSON(cmd, "/shards", &keys); err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: shards without partitions are missing:", err)
	}
	for _, key := range keys {
		if i, found := slices.BinarySearchFunc(all, key.Number, func(s shard, n int32) int { return cmp.Compare(s.Number, n) }); !found {
			all = slices.Insert(all, i, shard{Shard: key, members: []health.Partition{}})
		}
	}
	return all, nil
}

func shardTable(w io.Writer, list []shard) {
	output.Heading(w, "SHARD", "LEADER", output.Minor("TERM"), "REPLICAS", "IN SYNC", "PARTITIONS", "SIZE", output.Essential("NOTES"))
	for _, s := range list {
		example := health.Partition{Leader: s.Leader, Replicas: s.Replicas}
		if len(s.members) > 0 {
			example = s.members[0]
		}
		leader, size, note := cellsOf(&example, s.Bytes)
		output.Cells(w, s.Number, leader, s.Term, output.Numbers(s.Replicas), output.Numbers(s.InSync), s.Partitions, size, note)
	}
}

func parseShard(arg string) (int32, error) {
	n, err := strconv.ParseInt(arg, 10, 32)
	if err != nil || n < 1 {
		return 0, exitcode.Invalid(fmt.Errorf("%q is not the number of a shard: see raftsman shard list", arg))
	}
	return int32(n), nil
}

func newShardList() *cobra.Command {
	var (
		to   cmdutil.HTTPFlags
		view output.View
	)
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List shards with their leaders and replicas",
		Example: "  raftsman shard list",
		Args:    cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return view.Run(cmd, func() (output.Frame, error) {
				list, err := getShards(&to, cmd)
				return output.Frame{Value: list, Table: func(w io.Writer) { shardTable(w, list) }}, err
			}, nil)
		},
	}
	to.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func newShardDescribe() *cobra.Command {
	var (
		to   cmdutil.HTTPFlags
		view output.View
	)
	cmd := &cobra.Command{
		Use:     "describe SHARD",
		Short:   "Show a shard and its partitions",
		Example: "  raftsman shard describe 4",
		Args:    cmdutil.ExactArgs("SHARD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			number, err := parseShard(args[0])
			if err != nil {
				return err
			}
			return view.Run(cmd, func() (output.Frame, error) {
				list, err := getShards(&to, cmd)
				if list = slices.DeleteFunc(list, func(s shard) bool { return s.Number != number }); err != nil || len(list) == 0 {
					return output.Frame{}, cmp.Or(err, fmt.Errorf("there is no shard %d: see raftsman shard list", number))
				}
				described := struct {
					shard
					Members []health.Partition `json:"members"`
				}{list[0], list[0].members}
				return output.Frame{Value: described, Table: func(w io.Writer) {
					shardTable(w, list)
					fmt.Fprintln(w)
					partitionTable(w, described.Members)
				}}, nil
			}, nil)
		},
	}
	to.Bind(cmd)
	view.Bind(cmd)
	cmd.ValidArgsFunction = to.CompleteShards
	return cmd
}

// shardOperation completes a command that asks for op, whose flags it binds, on the shard that is its argument.
func shardOperation(cmd *cobra.Command, ask *OpFlags, op *cluster.Op) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = cmdutil.ExactArgs("SHARD"), ask.To.CompleteShards
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if op.Shard, err = parseShard(args[0]); err != nil {
			return err
		}
		return ask.run(cmd, *op)
	}
	ask.bind(cmd)
	required(cmd, "to")
	return cmd
}

func newShardMove() *cobra.Command {
	op := &cluster.Op{Kind: cluster.OpMove}
	cmd := &cobra.Command{
		Use:   "move SHARD --to NODE,NODE,...",
		Short: "Move a shard's replicas to the given nodes",
		Long: `Moves all partitions of a shard to the given nodes, the preferred leader first. New
replicas catch up before old ones are removed, so the partitions stay available.` + opHelp,
		Example: "  raftsman shard move 4 --to 1,4,5",
	}
	cmd.Flags().Int32SliceVar(&op.Replicas, "to", nil, "target nodes, the preferred leader first (required)")
	return shardOperation(cmd, new(OpFlags), op)
}

func newShardTransfer() *cobra.Command {
	op, ask := &cluster.Op{Kind: cluster.OpTransfer}, new(OpFlags)
	cmd := &cobra.Command{
		Use:     "transfer SHARD --to NODE",
		Short:   "Make one of a shard's replicas its leader",
		Long:    "Transfers the leadership of all partitions of a shard to the replica on the given node." + opHelp,
		Example: "  raftsman shard transfer 4 --to 2",
	}
	cmd.Flags().Int32Var(&op.Node, "to", 0, "the new leader's node (required)")
	cmdutil.CompleteFlag(cmd, "to", ask.To.CompleteNodes)
	return shardOperation(cmd, ask, op)
}

func newShardMerge() *cobra.Command {
	op, ask := cluster.Op{Kind: cluster.OpMerge}, new(OpFlags)
	cmd := &cobra.Command{
		Use:   "merge [SHARD SHARD...]",
		Short: "Merge shards that have the same nodes and preferred leader",
		Long: `Merges the given shards. Without arguments, it merges small, quiet shards until each node leads
about as many as serve --shards-per-node says, as the balancer does by itself. With --topic or --all-topics,
partitions that have their own raft groups join shards too, which cannot be undone.

No record is copied. The partitions of each merge pause for a snapshot and an election.` + opHelp,
		Example: `  raftsman shard merge
  raftsman shard merge 4 19
  raftsman shard merge --topic orders`,
		ValidArgsFunction: ask.To.CompleteShards,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, arg := range args {
				shard, err := parseShard(arg)
				if err != nil {
					return err
				}
				op.Shards = append(op.Shards, shard)
			}
			return ask.run(cmd, op)
		},
	}
	cmd.Flags().StringVar(&op.Topic, "topic", "", "let this topic's partitions join shards")
	cmd.Flags().BoolVar(&op.AllTopics, "all-topics", false, "the same for every topic that can")
	ask.bind(cmd)
	return cmd
}

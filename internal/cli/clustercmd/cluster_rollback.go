package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cluster"
)

func newAcceptRollback() *cobra.Command {
	var ask OpFlags
	cmd := &cobra.Command{
		Use:   "accept-rollback",
		Short: "Resume partitions after most of their disks were reverted to older copies",
		Long: `A node whose data directory was replaced by an older copy recovers from the other nodes by
itself. If that happens to a majority of a partition's replicas at the same time, no replica can
prove that it has every acknowledged record, and the partition stays without a leader.

Put the newer data directories back if they still exist. Otherwise this command resumes each such
partition from its longest log. Records acknowledged after the copies were taken may be lost, so it
needs --force. All nodes of these partitions must be running. See docs/operations/recovery.md.` + opCodes,
		Example: `  raftsman cluster accept-rollback --force`,
		Args:    cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return ask.run(cmd, cluster.Op{Kind: cluster.OpAcceptRollback})
		},
	}
	ask.bind(cmd)
	return cmd
}

package clustercmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/featurelevel"
)

func newLevel() *cobra.Command {
	var (
		ask   OpFlags
		raise bool
	)
	cmd := &cobra.Command{
		Use:   "level",
		Short: "Show which features the versions of all nodes allow, and finish an upgrade",
		Long: `Shows the cluster's level, and each node's version with the highest level that it
knows. What a new version adds to logs, to etcd or between nodes is used only from its
level on. Until the level is raised every node can go back to its former version.

--raise finishes an upgrade: it raises the level to what all nodes know. Older
versions can't start in this cluster after that, and it can't be taken back. It is
refused while a node runs an older version, or is away and holds replicas (--force
leaves out those that are away).` + opCodes,
		Example: `  raftsman cluster level
  raftsman cluster level --raise`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if raise {
				return ask.run(cmd, cluster.Op{Kind: cluster.OpRaise})
			}
			var r featurelevel.Report
			if err := ask.To.GetJSON(cmd, "/level", &r); err != nil {
				return err
			}
			return output.Render(cmd, ask.format, r, func(w io.Writer) { levelTable(w, r) })
		},
	}
	cmd.Flags().BoolVar(&raise, "raise", false, "raise the level to what all nodes know, for good")
	ask.bind(cmd)
	return cmd
}

func levelTable(w io.Writer, r featurelevel.Report) {
	output.Cells(w, "level", r.Level)
	if r.Possible > r.Level {
		output.Cells(w, "possible", fmt.Sprintf("%d: raftsman cluster level --raise", r.Possible))
	}
	for _, why := range r.HeldBack {
		output.Cells(w, "held back", why)
	}
	fmt.Fprintln(w)
	output.Heading(w, "NODE", "VERSION", "LEVEL")
	for _, n := range r.Nodes {
		if n.Away {
			output.Cells(w, n.Node, output.Bad("away"), "-")
			continue
		}
		output.Cells(w, n.Node, output.OrDash(n.Version), n.Level)
	}
}

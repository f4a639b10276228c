package clustercmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

func newLevel() *cobra.Command {
	var (
		ask   OpFlags
		raise bool
	)
	cmd := &cobra.Command{
		Use:   "level",
		Short: "Show the feature level, or raise it to finish an upgrade",
		Long: `Shows the cluster's feature level, and each node's version with the highest level that
it supports. New formats are used only from their level on, so every node can be
downgraded until the level is raised.

--raise finishes an upgrade by raising the level to the highest that all nodes support.
This cannot be undone, and older versions can no longer start. It is refused while a node
runs an older version, or is down and holds replicas (--force ignores nodes that are down).` + opCodes,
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
	cmd.Flags().BoolVar(&raise, "raise", false, "permanently raise the level to the highest that all nodes support")
	ask.bind(cmd)
	return cmd
}

func levelTable(w io.Writer, r featurelevel.Report) {
	output.Cells(w, "level", r.Level)
	if r.Possible > r.Level {
		output.Cells(w, "possible", fmt.Sprintf("%d: raftsman cluster level --raise", r.Possible))
	}
	if note := r.TieringNote(); note != "" {
		output.Cells(w, "note", note)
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

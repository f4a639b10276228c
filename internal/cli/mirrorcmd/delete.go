package mirrorcmd

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

func newDelete() *cobra.Command {
	var (
		to      nodes
		confirm cmdutil.Confirmation
		format  output.Format
	)
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Remove a mirror and keep its data",
		Long: `Removes the definition, and no records. Promote or delete the mirror's topics first.
Afterwards, the source cannot become the standby by raftsman mirror switch, and records
that arrive late there are no longer reported. So if the mirror has promoted topics, the
command asks at a terminal, and a script needs --yes.`,
		Example: "  raftsman mirror delete old",
		Args:    oneName, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := confirmDeletion(cmd, &to, &confirm, args[0]); err != nil {
				return err
			}
			return to.change(cmd, format, "/"+args[0]+"/delete", struct{}{})
		},
	}
	confirm.Bind(cmd)
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// confirmDeletion does not ask about a mirror that has no topics, or whose deletion the node will refuse.
func confirmDeletion(cmd *cobra.Command, to *nodes, confirm *cmdutil.Confirmation, name string) error {
	if confirm.Given() {
		return nil
	}
	var m report.Mirror
	err := to.call(cmd, http.MethodGet, "/"+name, nil, &m)
	if err != nil && !cmdutil.HasStatus(err, http.StatusNotFound) {
		return err
	}
	unused := len(m.Topics) == 0 && m.State != string(report.Promoted)
	copying := slices.ContainsFunc(m.Topics, func(t report.Topic) bool { return t.State != string(cluster.TopicPromoted) })
	if unused || copying {
		return nil
	}
	return confirm.Confirm(cmd, fmt.Sprintf("Delete mirror %s, so that no failback is possible, and late records at its source are no longer reported?", name))
}

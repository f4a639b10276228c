package clustercmd

import (
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/httpapi"
)

func newRebalance() *cobra.Command {
	return cmdutil.Group("rebalance", "Pause and resume the balancing of replicas and leaders",
		newSwitch("pause", "Pause the balancer", true),
		newSwitch("resume", "Resume the balancer", false),
		newRebalanceStatus())
}

func newSwitch(use, short string, paused bool) *cobra.Command {
	var (
		to     cmdutil.HTTPFlags
		format output.Format
	)
	cmd := &cobra.Command{
		Use: use, Short: short, Example: "  raftsman cluster rebalance " + use, Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s httpapi.Switch
			if err := to.Call(cmd, http.MethodPut, "/rebalance", httpapi.Switch{Paused: &paused}, &s); err != nil {
				return err
			}
			return output.Render(cmd, format, s, func(w io.Writer) { fmt.Fprintln(w, "rebalancing is "+switchText(s)) })
		},
	}
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func newRebalanceStatus() *cobra.Command {
	var (
		to   cmdutil.HTTPFlags
		view output.View
	)
	cmd := &cobra.Command{
		Use: "status", Short: "Show whether the balancer is paused", Example: "  raftsman cluster rebalance status", Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return view.Run(cmd, func() (output.Frame, error) {
				var s httpapi.Switch
				err := to.GetJSON(cmd, "/rebalance", &s)
				return output.Frame{Value: s, Table: func(w io.Writer) { fmt.Fprintln(w, "rebalancing is "+switchText(s)) }}, err
			}, nil)
		},
	}
	to.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func switchText(s httpapi.Switch) string {
	if s.Paused != nil && *s.Paused {
		return "paused"
	}
	return "on"
}

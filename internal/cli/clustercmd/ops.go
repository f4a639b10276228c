package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/httpapi"
)

func NewOps() *cobra.Command {
	return cmdutil.Group("ops", "List operations, wait for them and cancel them", newOpsList(), newOpsDescribe(), newOpsWait(), newOpsCancel())
}

func newOpsList() *cobra.Command {
	var (
		to     cmdutil.HTTPFlags
		view   output.View
		active bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List operations, the oldest first",
		Example: `  raftsman ops list
  raftsman ops list --active --watch
  raftsman ops list --active -o json`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return view.Run(cmd, func() (output.Frame, error) {
				ops := []httpapi.Operation{}
				err := to.GetJSON(cmd, "/ops", &ops)
				if active {
					ops = slices.DeleteFunc(ops, func(o httpapi.Operation) bool { return o.State.Final() })
				}
				return output.Frame{Value: ops, Table: func(w io.Writer) { opsTable(w, ops) }}, err
			}, nil)
		},
	}
	cmd.Flags().BoolVar(&active, "active", false, "only unfinished operations")
	to.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func opsTable(w io.Writer, ops []httpapi.Operation) {
	output.Heading(w, "ID", "WHAT", output.Essential("STATE"), "DONE", output.Minor("LEFT"), output.Minor("CREATED"), output.Essential("REASON"))
	for _, o := range ops {
		output.Cells(w, o.ID, health.Title(o.Op), stateTone(cmdutil.OpState(o)), fmt.Sprintf("%d%%", health.Percent(o.Op)), left(o), when(o.Created), output.OrDash(o.Reason))
	}
}

// left is the estimate of an operation that runs.
func left(o httpapi.Operation) string {
	if o.Progress == nil || o.Progress.EstimateSeconds <= 0 || o.State.Final() {
		return "-"
	}
	return units.Span(time.Duration(o.Progress.EstimateSeconds) * time.Second)
}

func when(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

func newOpsDescribe() *cobra.Command {
	var (
		to   cmdutil.HTTPFlags
		view output.View
	)
	cmd := &cobra.Command{
		Use:     "describe ID",
		Short:   "Show an operation",
		Example: "  raftsman ops describe drain-2-5f3a3d49",
		Args:    cmdutil.ExactArgs("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return view.Run(cmd, func() (output.Frame, error) {
				o, err := findOperation(&to, cmd, args[0])
				return output.Frame{Value: o, Table: func(w io.Writer) { describeOp(w, o) }}, err
			}, nil)
		},
	}
	cmd.ValidArgsFunction = to.CompleteOps
	to.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func findOperation(h *cmdutil.HTTPFlags, cmd *cobra.Command, id string) (o httpapi.Operation, err error) {
	return o, h.GetJSON(cmd, "/ops/"+url.PathEscape(id), &o)
}

func describeOp(w io.Writer, o httpapi.Operation) {
	output.Cells(w, "id", o.ID)
	output.Cells(w, "what", health.Title(o.Op))
	output.Cells(w, "state", stateTone(cmdutil.OpState(o)))
	if o.Reason != "" {
		output.Cells(w, "reason", o.Reason)
	}
	if o.Force {
		output.Cells(w, "force", "yes")
	}
	if p := o.Progress; p != nil {
		done := fmt.Sprintf("%d%%, %d of %d", health.Percent(o.Op), p.Done, p.Total)
		if p.BytesTotal > 0 {
			done += fmt.Sprintf(", %s of %s", health.Size(p.BytesDone), health.Size(p.BytesTotal))
		}
		output.Cells(w, "done", done)
		output.Cells(w, "left", left(o))
	}
	output.Cells(w, "created", when(o.Created))
	output.Cells(w, "started", when(o.Started))
	output.Cells(w, "finished", when(o.Finished))
}

func newOpsWait() *cobra.Command {
	var ask waitFlags
	cmd := &cobra.Command{
		Use:     "wait ID",
		Short:   "Wait for an operation and show its progress",
		Long:    "Waits until an operation has ended." + opCodes,
		Example: "  raftsman ops wait drain-2-5f3a3d49 --timeout 10m",
		Args:    cmdutil.ExactArgs("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := findOperation(&ask.To, cmd, args[0]); err != nil {
				return err
			}
			return ask.wait(cmd, args[0])
		},
	}
	ask.bind(cmd)
	cmd.ValidArgsFunction = ask.To.CompleteOps
	return cmd
}

func newOpsCancel() *cobra.Command {
	var (
		to     cmdutil.HTTPFlags
		format output.Format
	)
	cmd := &cobra.Command{
		Use:   "cancel ID",
		Short: "Stop an operation",
		Long: `Asks the controller to stop an operation and to revert it where that is safe. Exits
with 3 if the operation has already ended.`,
		Example: "  raftsman ops cancel drain-2-5f3a3d49",
		Args:    cmdutil.ExactArgs("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var o httpapi.Operation
			err := to.Call(cmd, http.MethodPost, "/ops/"+url.PathEscape(args[0])+"/cancel", nil, &o)
			if cmdutil.HasStatus(err, http.StatusConflict) {
				return exitcode.With(exitcode.Refused, err)
			}
			if err != nil {
				return err
			}
			return output.Render(cmd, format, o, func(w io.Writer) {
				fmt.Fprintf(w, "cancelling %s; raftsman ops wait %s shows when it has stopped\n", textio.Printable(args[0]), suggest.Operand(args[0]))
			})
		},
	}
	cmd.ValidArgsFunction = to.CompleteOps
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// opResult says how an operation has ended.
func opResult(o httpapi.Operation) error {
	switch o.State {
	case cluster.OpDone:
		return nil
	case cluster.OpCancelled:
		return exitcode.With(exitcode.Cancelled, fmt.Errorf("%s was cancelled", health.Title(o.Op)))
	case cluster.OpRefused:
		return exitcode.With(exitcode.Refused, fmt.Errorf("%s was refused: %s", health.Title(o.Op), o.Reason))
	}
	return exitcode.With(exitcode.Refused, errors.New(health.Title(o.Op)+" failed: "+o.Reason))
}

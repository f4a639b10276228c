package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/httpapi"
)

func newMayStop() *cobra.Command {
	var (
		to     cmdutil.HTTPFlags
		format output.Format
		wait   time.Duration
		ignore bool
	)
	cmd := &cobra.Command{
		Use:   "may-stop NODE",
		Short: "Check whether the cluster keeps working without a node",
		Long: `Exits with 0 if, without the node, each of its partitions keeps a majority and its
min.insync.replicas in sync, and the embedded etcd keeps its quorum. Exits with 1 if
waiting can help, and with 3 if it cannot. It reserves nothing: stop one node at a time.`,
		Example: "  raftsman node may-stop 2 --timeout 10m && systemctl restart raftsman",
		Args:    cmdutil.ExactArgs("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			node, err := nodeNumber(args[0])
			if err != nil {
				return err
			}
			result, err := awaitMayStop(cmd, to, node, ignore, wait)
			if cmdutil.HasStatus(err, http.StatusConflict) {
				return exitcode.With(exitcode.Failed, err)
			}
			if err != nil {
				return err
			}
			return output.Render(cmd, format, result, func(w io.Writer) {
				fmt.Fprintf(w, "node %d may stop\n", node)
				for _, what := range result.Ignored {
					fmt.Fprintln(w, "ignored:", what)
				}
			})
		},
	}
	cmdutil.BindWait(cmd, &wait, "the node may stop")
	cmd.Flags().BoolVar(&ignore, "ignore-permanent", false, "ignore what always needs the node, such as a topic with one or two replicas")
	to.Bind(cmd)
	format.Bind(cmd)
	cmd.ValidArgsFunction = to.CompleteNodes
	return cmd
}

// awaitMayStop asks until the node may stop, waiting cannot help, or the time is over.
func awaitMayStop(cmd *cobra.Command, to cmdutil.HTTPFlags, node int32, ignore bool, wait time.Duration) (result httpapi.MayStop, err error) {
	for deadline := time.Now().Add(wait); ; {
		err = to.Call(cmd, http.MethodGet, fmt.Sprintf("/nodes/%d/may-stop?ignore_permanent=%t", node, ignore), nil, &result)
		passes := cmdutil.HasStatus(err, http.StatusConflict) || cmdutil.HasStatus(err, http.StatusServiceUnavailable) || errors.As(err, new(cmdutil.UnreachableError))
		if !passes || !time.Now().Before(deadline) {
			return result, err
		}
		select {
		case <-cmd.Context().Done():
			return result, err
		case <-time.After(cmdutil.PollInterval):
		}
	}
}

// warnBeforeDrain names what would stop with a node. It leaves other errors to the drain.
func (f *OpFlags) warnBeforeDrain(cmd *cobra.Command, text string) {
	node, err := nodeNumber(text)
	if err == nil {
		_, err = awaitMayStop(cmd, f.To, node, false, 0)
	}
	if cmdutil.HasStatus(err, http.StatusConflict) || cmdutil.HasStatus(err, http.StatusUnprocessableEntity) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err)
	}
}

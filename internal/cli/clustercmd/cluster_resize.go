package clustercmd

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

type clusterResize struct {
	waitFlags
	confirm cmdutil.Confirmation
	dryRun  bool
	size    int64
}

func newClusterResize() *cobra.Command {
	var r clusterResize
	cmd := &cobra.Command{
		Use:   "resize N",
		Short: "Keep the nodes 1 to N in service, and decommission all others",
		Long: `Readmits the decommissioned nodes with ids up to N, even if they are down, and
decommissions all nodes with higher ids together. Returns when the cluster no longer
needs those for replicas, the embedded etcd or the CA's key. It starts and stops no
node: run it before you do. Repeat it to resume, or give the former N to go back.

Exit codes: 0 done; 2 usage; 3 refused, with the reason; 4 cancelled; 5 unfinished after
--timeout or an interruption.`,
		Example: `  raftsman cluster resize 3 --dry-run
  raftsman cluster resize 3 --yes --timeout 1h`,
		Args:              cmdutil.ExactArgs("N"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if r.size, err = strconv.ParseInt(args[0], 10, 32); err != nil || r.size < 1 {
				return exitcode.Invalid(fmt.Errorf("%q is not a number of nodes; use 1 or more", args[0]))
			}
			if r.timeout < 0 {
				return cmdutil.ErrNegativeTimeout
			}
			defer cmdutil.LimitTime(cmd, r.timeout)()
			if err = r.run(cmd); err != nil && cmd.Context().Err() != nil {
				return exitcode.With(exitcode.Unfinished, fmt.Errorf("%s: %w; submitted operations continue, and the same command resumes the wait", cmdutil.WhyEnded(cmd), err))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&r.dryRun, "dry-run", false, "show what would be done, and change nothing")
	r.confirm.Bind(cmd)
	r.bind(cmd)
	return cmd
}

func (r *clusterResize) run(cmd *cobra.Command) error {
	if _, err := cmdutil.Nodes(cmd.Context()); err != nil {
		return err
	}
	var plan health.Resize
	if r.dryRun {
		if err := r.request(cmd, http.MethodGet, &plan); err != nil {
			return err
		}
		return output.Render(cmd, r.format, plan, func(w io.Writer) { resizeTable(w, plan) })
	}
	if err := cmdutil.Retry(cmd, func() error { return r.request(cmd, http.MethodGet, &plan) }); err != nil {
		return err
	}
	if len(plan.Decommission) > 0 {
		if err := r.confirm.Confirm(cmd, fmt.Sprintf("Permanently move all replicas off these nodes: %s?", output.Numbers(plan.Decommission))); err != nil {
			return err
		}
	}
	if plan.NeedsOperations() {
		if err := cmdutil.Retry(cmd, func() error { return r.request(cmd, http.MethodPost, &plan) }); err != nil {
			return err
		}
	}
	if err := r.await(cmd, plan.Operations); err != nil {
		return err
	}
	plan.Waiting = []string{}
	return output.Render(cmd, r.format, plan, func(w io.Writer) {
		resizeTable(w, plan)
		fmt.Fprintf(w, "nodes with ids up to %d can be started, and all others can be stopped\n", r.size)
	})
}

// request reads or starts the resize. Only errors that waiting cannot cure have an exit code.
func (r *clusterResize) request(cmd *cobra.Command, method string, plan *health.Resize) error {
	var body any
	if method == http.MethodPost {
		body = struct{}{}
	}
	err := r.To.Call(cmd, method, fmt.Sprintf("/cluster/resize/%d", r.size), body, plan)
	if cmdutil.IsRefusal(err) && !cmdutil.HasStatus(err, http.StatusConflict) || errors.As(err, new(*tls.CertificateVerificationError)) {
		return exitcode.With(exitcode.Refused, err)
	}
	return err
}

// await waits for the operations, and then for what leaves a node after its replicas. It submits
// nothing, so that two commands with different sizes do not undo each other's work forever.
func (r *clusterResize) await(cmd *cobra.Command, operations []string) error {
	for _, id := range operations {
		o, err := r.follow(cmd, id)
		if err != nil && cmd.Context().Err() != nil {
			return fmt.Errorf("operation %s has not ended", id)
		}
		if err != nil {
			return err
		}
		if err := opResult(o); err != nil {
			return err
		}
	}
	ended := time.Now()
	return cmdutil.Retry(cmd, func() error {
		var rest health.Resize
		switch err := r.request(cmd, http.MethodGet, &rest); {
		case err != nil:
			return err
		case rest.NeedsOperations() && time.Since(ended) > opUnseen:
			return exitcode.With(exitcode.Cancelled, errors.New("nodes were added, readmitted or decommissioned meanwhile; check raftsman ops list, and repeat the command"))
		case rest.NeedsOperations():
			return errors.New("the responding node has not seen the change yet")
		case len(rest.Waiting) > 0:
			return errors.New(strings.Join(rest.Waiting, "; "))
		}
		return nil
	})
}

func resizeTable(w io.Writer, plan health.Resize) {
	output.Cells(w, "readmit", output.Numbers(plan.Readmit))
	output.Cells(w, "decommission", output.Numbers(plan.Decommission))
	for _, what := range plan.Waiting {
		output.Cells(w, "to move", what)
	}
}

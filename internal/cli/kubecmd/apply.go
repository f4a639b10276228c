package kubecmd

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
)

func (p *pod) newApply() *cobra.Command {
	var (
		flags                    adminFlags
		prune, acceptLoss, isNew bool
	)
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Apply the topics, users and ACLs in the chart's values",
		Long:  "Waits for the cluster, and runs raftsman apply as admin.",
		Example: `  raftsman kubernetes apply cluster.yaml --nodes raftsman:8080 \
    --join-secret-file join-secret --admin-password-file admin-password`,
		Args: cmdutil.ExactArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			apply, timeout := []string{"apply", "--file", args[0], "--yes", "--prune=" + strconv.FormatBool(prune)}, p.startTimeout
			if acceptLoss {
				apply = append(apply, "--accept-loss")
			}
			if isNew {
				timeout = installTimeout
			}
			return p.asAdmin(cmd, flags, timeout, func(run adminCommand) error {
				if isNew { // the default replication factor follows the number of nodes
					if err := run(cmd.Context(), "cluster", "check", "--nodes", strings.Join(flags.nodes, ","), "--timeout", timeout.String()); err != nil {
						return err
					}
				}
				awaitsPods := func(err error) bool { return errors.Is(err, kerr.InvalidReplicationFactor) }
				return p.retryUnlessRefused(cmd, awaitsPods, func(context.Context) error { return run(cmd.Context(), apply...) })
			})
		},
	}
	flags.bind(cmd)
	cmd.Flags().BoolVar(&prune, "prune", false, "as for raftsman apply")
	cmd.Flags().BoolVar(&acceptLoss, "accept-loss", false, "as for raftsman apply")
	cmd.Flags().BoolVar(&isNew, "new-cluster", false, "first wait until all of --nodes are ready")
	return cmd
}

// installTimeout is short enough that the Job of an abandoned installation does not apply outdated values much later.
const installTimeout = 10 * time.Minute

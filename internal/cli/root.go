// Package cli is the raftsman command line. It puts together the commands of the packages
// below it whose names end in cmd, and holds the tests that run whole command lines.
package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/backupcmd"
	"github.com/raftsman/raftsman/internal/cli/benchcmd"
	"github.com/raftsman/raftsman/internal/cli/clustercmd"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/debugcmd"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/kafkacmd"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cli/securitycmd"
	"github.com/raftsman/raftsman/internal/cli/servecmd"
	"github.com/raftsman/raftsman/internal/cli/txncmd"
)

// Main runs the process's command line and returns its exit code. version is the release's,
// or empty.
func Main(version string) int {
	cmdutil.BuildVersion = version
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return run(ctx, os.Args[1:])
}

func run(ctx context.Context, args []string) int {
	root := newRoot()
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err != nil && !exitcode.Silent(err) {
		cmdutil.FlushLog(cmdutil.ExitFlushTimeout, "raftsman:", err)
	} else {
		cmdutil.FlushLog(cmdutil.ExitFlushTimeout)
	}
	return exitcode.Of(err)
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "raftsman",
		Short: "A partitioned, replicated log for Kafka clients, coordinated by etcd",
		Long: `A partitioned, replicated log for Kafka clients, coordinated by etcd.

Exit codes: 0 done; 1 failed, a retry may help; 2 the command line, an environment
variable or the configuration file is wrong; 3 an operation was refused or failed; 4 it
was cancelled; 5 it is still running after --timeout. cluster health and cluster verify
have their own exit codes.

Commands that use the Kafka port take --brokers or RAFTSMAN_BROKERS. Commands that use
the HTTP port take --http or RAFTSMAN_HTTP. For a secured cluster, --profile-file or
RAFTSMAN_PROFILE_FILE has both, and the credentials. Tables are coloured on a terminal unless
NO_COLOR is set. Use -o json or -o yaml in scripts.`,
		Example: `  raftsman dev                          # a cluster to try things with
  raftsman topic create orders
  echo hello | raftsman produce orders
  raftsman consume orders --follow
  raftsman cluster status --watch
  raftsman cluster health               # what is wrong, and what to do`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmdutil.BindProfile(root)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return exitcode.Invalid(cmdutil.SuggestFlag(cmd, err)) })
	root.AddCommand(
		servecmd.NewServe(), servecmd.NewGateway(), servecmd.NewDev(), kafkacmd.NewTopic(), clustercmd.NewPartition(), kafkacmd.NewGroup(), txncmd.New(), kafkacmd.NewProduce(), kafkacmd.NewConsume(), debugcmd.NewTorture(), clustercmd.NewCluster(), backupcmd.NewBackup(), clustercmd.NewNode(), clustercmd.NewOps(),
		securitycmd.NewUser(), securitycmd.NewACL(), securitycmd.NewQuota(), securitycmd.NewSecurity(),
		clustercmd.NewHealthcheck(), servecmd.NewConfig(), debugcmd.NewDebug(), benchcmd.NewBench(), newCompletion(), newVersion(), newManpages(),
	)
	explainDenials(root)
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", helpWidth())))
	return root
}

// helpWidth is how wide the help of flags is.
func helpWidth() int {
	if s := output.ScreenOf(os.Stdout); s.Terminal {
		return min(s.Width, 120)
	}
	return 100
}

// Package cli is the raftsman command line. It puts together the commands of the packages
// below it whose names end in cmd, and holds the tests that run whole command lines.
package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/applycmd"
	"github.com/raftsman/raftsman/internal/cli/backupcmd"
	"github.com/raftsman/raftsman/internal/cli/benchcmd"
	"github.com/raftsman/raftsman/internal/cli/clientcmd"
	"github.com/raftsman/raftsman/internal/cli/clustercmd"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/debugcmd"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
	"github.com/raftsman/raftsman/internal/cli/kafkacmd"
	"github.com/raftsman/raftsman/internal/cli/kubecmd"
	"github.com/raftsman/raftsman/internal/cli/mirrorcmd"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cli/profilecmd"
	"github.com/raftsman/raftsman/internal/cli/schemacmd"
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
	err := executeArgs(ctx, newRoot(), args)
	if err != nil && !exitcode.Silent(err) {
		cmdutil.FlushLogTo(output.Interruptible(ctx, os.Stderr), cmdutil.ExitFlushTimeout, "raftsman:", textio.PrintableLines(err.Error()))
	} else {
		cmdutil.FlushLog(cmdutil.ExitFlushTimeout)
	}
	return exitcode.Of(err)
}

// Execute runs a command in this process, without input. open makes its connections to nodes and
// etcd, which lets a simulation use the real command line.
func Execute(ctx context.Context, args []string, stdout, stderr io.Writer, open dial.Func) error {
	root := newRoot()
	root.SetIn(strings.NewReader(""))
	root.SetOut(stdout)
	root.SetErr(stderr)
	return executeArgs(cmdutil.WithDialer(ctx, open), root, args)
}

func executeFrom(ctx context.Context, parent *cobra.Command, args ...string) error {
	return Execute(ctx, args, parent.OutOrStdout(), parent.ErrOrStderr(), cmdutil.Dialer(ctx))
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "raftsman",
		Short: "A partitioned, replicated log for Kafka clients, coordinated by etcd",
		Long: `A partitioned, replicated log for Kafka clients, coordinated by etcd.

One address is enough: --brokers (-b) or RAFTSMAN_BROKERS for a node's Kafka port, or --http
or RAFTSMAN_HTTP for its HTTP port. A profile keeps addresses and credentials under a name:
see raftsman profile --help.

Exit codes: 0 done; 1 failed, a retry may help; 2 the command line, an environment
variable or an input file is wrong; 3 the cluster refused the request, or an operation
failed, and a retry will not help; 4 cancelled; 5 still running after --timeout.
cluster health, cluster verify and mirror status have their own exit codes.

Commands that destroy something ask first when you type them at a terminal. In a script they
need --yes, and otherwise exit with 3. Tables are coloured on a terminal unless NO_COLOR is
set. Use -o json or -o yaml in scripts.`,
		Example: `  raftsman dev                          # a cluster to try things with
  raftsman topic create orders
  echo hello | raftsman produce orders
  raftsman consume orders --follow
  raftsman cluster status --watch
  raftsman cluster health               # what is wrong, and what to do`,
		Version:       cmdutil.Version(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmdutil.BindProfile(root)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return exitcode.Invalid(explainFlag(cmd, err)) })
	cluster := clustercmd.NewCluster()
	cluster.AddCommand(kafkacmd.NewClusterConfig())
	root.AddCommand(
		servecmd.NewServe(), servecmd.NewGateway(), servecmd.NewDev(), kafkacmd.NewTopic(), clustercmd.NewPartition(), clustercmd.NewShard(), kafkacmd.NewGroup(), txncmd.New(), schemacmd.New(), kafkacmd.NewProduce(), kafkacmd.NewConsume(), debugcmd.NewTorture(), cluster, backupcmd.NewBackup(), mirrorcmd.New(), clustercmd.NewNode(), clustercmd.NewOps(),
		clientcmd.New(), applycmd.NewApply(), applycmd.NewExport(),
		securitycmd.NewUser(), securitycmd.NewACL(), securitycmd.NewQuota(), securitycmd.NewSecurity(), profilecmd.New(), kubecmd.New(executeFrom),
		clustercmd.NewHealthcheck(), servecmd.NewConfig(), debugcmd.NewDebug(), benchcmd.NewBench(), newCompletion(), newVersion(), newManpages(),
	)
	groupByTask(root)
	root.InitDefaultVersionFlag()
	root.SetVersionTemplate(currentVersion().String() + "\n")
	eachCommand(root, func(cmd *cobra.Command) {
		flagvalue.Lists(cmd.Flags(), flagvalue.Choices)
		flagvalue.Wrap(cmd.Flags())
		acceptAliases(cmd)
		explainErrors(cmd)
	})
	printHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		flagvalue.Wrap(cmd.Flags()) // cobra adds --help late, and unwrapped it is shown as --help[=true|false]
		printHelp(cmd, args)
	})
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", cmdutil.HelpWidth())))
	return root
}

func eachCommand(cmd *cobra.Command, f func(cmd *cobra.Command)) {
	f(cmd)
	for _, sub := range cmd.Commands() {
		eachCommand(sub, f)
	}
}

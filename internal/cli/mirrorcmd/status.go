package mirrorcmd

import (
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

func newStatus() *cobra.Command {
	var (
		to         nodes
		view       output.View
		partitions bool
	)
	cmd := &cobra.Command{
		Use:     "status [NAME]",
		Aliases: []string{"list", "ls"},
		Short:   "Show progress, lag, and which consumer groups may move",
		Long: `Shows one mirror, or all, and what a failover would lose now. Lag counts offsets, and is
unknown unless the source has just responded. Long tables show the rows that need attention
first; -o json has all of them.

Exit codes: 0 no problem, whatever the lag; 1 the source is unreachable, a partition is
stalled, group offsets, settings or ACLs are stuck, offsets were missed, or records arrived
late; 2 usage; 3 a partition is halted, a finding is an error, or the request was refused;
5 no status is available.`,
		Example: `  raftsman mirror status
  raftsman mirror status old --watch
  raftsman mirror status old --partitions -o json`,
		ValidArgsFunction: cobra.NoFileCompletions,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !partitions {
				return nil
			}
			return oneName(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			var list httpapi.MirrorList
			return view.Run(cmd, func() (output.Frame, error) {
				list = httpapi.MirrorList{}
				route, value := "", any(&list)
				if len(args) == 1 {
					list.Mirrors = make([]report.Mirror, 1)
					route, value = fmt.Sprintf("/%s?partitions=%t", args[0], partitions), &list.Mirrors[0]
				}
				err := to.call(cmd, http.MethodGet, route, nil, value)
				if err != nil && !cmdutil.IsRefusal(err) && !exitcode.Chosen(err) {
					err = exitcode.With(exitcode.Unfinished, err)
				}
				return output.Frame{Value: value, Table: func(w io.Writer) { statusScreen(w, list.Mirrors, partitions) }}, err
			}, func() error { return verdict(list.Mirrors) })
		},
	}
	cmd.Flags().BoolVar(&partitions, "partitions", false, "with NAME: list every partition")
	to.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

// verdict returns the exit code of the worst mirror. A promoted mirror no longer needs its source.
func verdict(mirrors []report.Mirror) (err error) {
	for _, m := range mirrors {
		switch {
		case m.States[report.Halted] > 0 || hasError(m.Findings):
			return exitcode.With(exitcode.Broken, nil)
		case m.SourceError != "" && m.State != promoted, m.States[report.Stalled] > 0, m.Missed > 0, m.Late > 0,
			slices.ContainsFunc(m.Loss, func(e report.Lost) bool { return e.Stuck }):
			err = exitcode.With(exitcode.Degraded, nil)
		}
	}
	return err
}

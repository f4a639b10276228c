// Package mirrorcmd is raftsman mirror, which copies topics from another cluster.
package mirrorcmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi"
)

// New returns raftsman mirror.
func New() *cobra.Command {
	return cmdutil.Group("mirror", "Copy topics from Kafka or raftsman at the same offsets",
		newCreate(), newStatus(), newUpdate(), newPromote(), newSwitch(), newRecopy(),
		newChange("pause", "Stop copying until resume", `The topics stay readable and read-only. The source's retention continues, so a long pause
can miss records, and can halt compacted topics.`),
		newChange("resume", "Continue copying, and cancel a promotion that still waits", `Continues a paused mirror, and cancels a promotion that still waits for the source.
Topics that were already promoted stay writable.`),
		newDelete(),
	)
}

// nodes calls the routes below /mirrors.
type nodes struct{ cmdutil.HTTPFlags }

func (n *nodes) call(cmd *cobra.Command, method, route string, in, into any) error {
	n.SkipNotFound = true
	return n.Call(cmd, method, "/mirrors"+route, in, into)
}

// change posts a request, and prints its result.
func (n *nodes) change(cmd *cobra.Command, format output.Format, route string, in any) error {
	var done httpapi.MirrorChanged
	if err := n.call(cmd, http.MethodPost, route, in, &done); err != nil {
		return err
	}
	return output.Render(cmd, format, done, func(w io.Writer) { linef(w, "mirror %s %s", done.Name, done.Result) })
}

// oneName accepts a mirror's name, which is then safe in a URL.
func oneName(cmd *cobra.Command, args []string) error {
	if err := cmdutil.ExactArgs("NAME")(cmd, args); err != nil {
		return err
	}
	if err := cluster.ValidateMirrorName(args[0]); err != nil {
		return exitcode.Invalid(err)
	}
	return nil
}

func newChange(verb, short, long string) *cobra.Command {
	var (
		to     nodes
		format output.Format
	)
	cmd := &cobra.Command{
		Use: verb + " NAME", Short: short, Long: long, Example: "  raftsman mirror " + verb + " old",
		Args: oneName, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return to.change(cmd, format, "/"+args[0]+"/"+verb, struct{}{})
		},
	}
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// checkPatterns refuses an empty --topics, which an unset shell variable would turn into all topics.
func checkPatterns(cmd *cobra.Command, patterns []string) error {
	if cmd.Flags().Changed("topics") && len(patterns) == 0 {
		return exitcode.Invalid(errors.New("--topics is empty; use '*' for all topics"))
	}
	return checkSyntax("topics", patterns)
}

func checkSyntax(flag string, patterns []string) error {
	for _, pattern := range patterns {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			return exitcode.Invalid(fmt.Errorf("--%s %q is invalid; use a name, or a pattern such as 'orders-*'", flag, pattern))
		}
	}
	return nil
}

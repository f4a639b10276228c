package cmdutil

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/cli/output"
)

// HelpWidth is how wide the help of flags is.
func HelpWidth() int {
	if s := output.ScreenOf(os.Stdout); s.Terminal {
		return min(s.Width, 120)
	}
	return 100
}

// FlagGroup is a section of a command's help.
type FlagGroup struct {
	Title string
	Flags *pflag.FlagSet
}

// GroupFlags makes the help of a command without subcommands list its flags in sections.
func GroupFlags(cmd *cobra.Command, groups func(*pflag.FlagSet) []FlagGroup) {
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		var text strings.Builder
		fmt.Fprintf(&text, "Usage:\n  %s\n\nExamples:\n%s\n", cmd.UseLine(), cmd.Example)
		for _, g := range append(groups(cmd.LocalFlags()), FlagGroup{"Global", cmd.InheritedFlags()}) {
			if g.Flags.HasAvailableFlags() {
				fmt.Fprintf(&text, "\n%s Flags:\n%s", g.Title, g.Flags.FlagUsagesWrapped(HelpWidth()))
			}
		}
		_, err := fmt.Fprint(cmd.OutOrStderr(), text.String())
		return err
	})
}

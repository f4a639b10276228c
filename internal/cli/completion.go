package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
)

func newCompletion() *cobra.Command {
	shells := []string{"bash", "zsh", "fish", "powershell"}
	return &cobra.Command{
		Use:   "completion SHELL",
		Short: "Print a script that completes commands, flags and names in a shell",
		Long: `Prints a completion script for bash, zsh, fish or powershell. It completes commands and
flags, and queries the cluster for topics, groups, nodes, partitions and operations. It
finds the cluster as the command would, and leaves out names that would need quotes.`,
		Example: `  source <(raftsman completion bash)                             # this shell; needs bash-completion
  raftsman completion bash > /etc/bash_completion.d/raftsman     # all shells from now on
  raftsman completion zsh > "${fpath[1]}/_raftsman"
  raftsman completion fish > ~/.config/fish/completions/raftsman.fish`,
		ValidArgs: shells,
		Args:      cmdutil.ExactArgs("SHELL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(out, true)
			case "zsh":
				return root.GenZshCompletion(out)
			case "fish":
				return root.GenFishCompletion(out, true)
			case "powershell":
				return root.GenPowerShellCompletionWithDesc(out)
			}
			return exitcode.Invalid(fmt.Errorf("shell %q: it must be %s", args[0], strings.Join(shells, ", ")))
		},
	}
}

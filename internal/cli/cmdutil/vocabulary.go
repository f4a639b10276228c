package cmdutil

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/units"
)

const shortcutAnnotation = "raftsman-shortcut"

// Shortcut adds a hidden flag that stands for another flag with a value.
func Shortcut(flags *pflag.FlagSet, name, target, value string) {
	flags.BoolFunc(name, fmt.Sprintf("the same as --%s %s", target, value), func(text string) error {
		if on, err := units.ParseBool(text); !on {
			return err
		}
		return flags.Set(target, value)
	})
	f := flags.Lookup(name)
	f.Hidden, f.Annotations = true, map[string][]string{shortcutAnnotation: {target}}
}

func isShortcut(f *pflag.Flag) bool { return f.Annotations[shortcutAnnotation] != nil }

// BindExecute adds --execute and --dry-run to a command that only shows its changes by default.
func BindExecute(cmd *cobra.Command, execute *bool) {
	cmd.Flags().BoolVar(execute, "execute", false, "apply the changes instead of only showing them")
	dryRun := cmd.Flags().Bool("dry-run", false, "only show the changes, as without --execute")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *dryRun && *execute {
			return exitcode.Invalid(errors.New("give either --dry-run or --execute"))
		}
		return nil
	}
}

// BindWait adds --timeout to a check that does not wait by default.
func BindWait(cmd *cobra.Command, wait *time.Duration, until string) {
	flags := cmd.Flags()
	timeout := flags.Duration("timeout", 0, "how long to wait until "+until+"; 0: no limit (default: do not wait)")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		switch {
		case *timeout < 0:
			return ErrNegativeTimeout
		case *timeout > 0:
			*wait = *timeout
		case flags.Changed("timeout"):
			*wait = 100 * 365 * 24 * time.Hour
		}
		return nil
	}
}

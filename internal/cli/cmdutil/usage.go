package cmdutil

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/output"
)

var verbAliases = map[string][]string{"list": {"ls"}, "delete": {"rm"}, "set": {"alter", "update"}}

// Group is a noun; it needs a verb.
func Group(use, short string, verbs ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, RunE: func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			var names []string
			for _, verb := range cmd.Commands() {
				names = append(names, verb.Name())
			}
			if near := suggest.Nearest(args[0], names); near != "" {
				return exitcode.Invalid(fmt.Errorf("unknown command %q for %q; did you mean %s?", args[0], cmd.CommandPath(), near))
			}
			return exitcode.Invalid(fmt.Errorf("unknown command %q for %q; see %s --help", args[0], cmd.CommandPath(), cmd.CommandPath()))
		}
		return exitcode.Invalid(fmt.Errorf("%s needs a subcommand; see %s --help", cmd.CommandPath(), cmd.CommandPath()))
	}}
	cmd.AddCommand(verbs...)
	for _, verb := range verbs {
		verb.Aliases = append(verb.Aliases, verbAliases[verb.Name()]...)
	}
	var examples []string // the first of each verb
	for _, verb := range verbs {
		first, _, _ := strings.Cut(verb.Example, "\n")
		examples = append(examples, first)
	}
	cmd.Example = strings.Join(examples, "\n")
	return cmd
}

// ExactArgs wants arguments by name.
func ExactArgs(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != len(names) {
			return exitcode.Invalid(fmt.Errorf("%s takes %s, got %s; see %s --help", CommandName(cmd), strings.Join(names, " "), output.Plural(len(args), "argument", "arguments"), cmd.CommandPath()))
		}
		return nil
	}
}

// AtLeastOne wants one or more arguments.
func AtLeastOne(name string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return exitcode.Invalid(fmt.Errorf("%s takes at least one %s; see %s --help", CommandName(cmd), name, cmd.CommandPath()))
		}
		return nil
	}
}

// CommandName is the command without the program, whose name errors begin with.
func CommandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), "raftsman ")
}

func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return exitcode.Invalid(fmt.Errorf("%s takes no arguments, got %q; see %s --help", CommandName(cmd), args[0], cmd.CommandPath()))
	}
	return nil
}

// SuggestFlag adds the nearest flag to the error about an unknown one.
func SuggestFlag(cmd *cobra.Command, err error) error {
	var wrong *pflag.InvalidValueError
	if errors.As(err, &wrong) && wrong.GetFlag() != nil {
		return fmt.Errorf("--%s %w; see %s --help", wrong.GetFlag().Name, wrongValue(wrong.GetFlag(), wrong.GetValue(), wrong.Unwrap()), cmd.CommandPath())
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if near := suggest.Nearest(unknown.GetSpecifiedName(), names); near != "" {
		return fmt.Errorf("%w; did you mean --%s?", err, near)
	}
	return fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
}

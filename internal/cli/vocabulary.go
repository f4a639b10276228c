package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
)

// tasks are the sections of the top-level help.
var tasks = []struct{ title, commands string }{
	{"Topic and Record", "topic produce consume group txn schema"},
	{"Configuration", "apply export profile config"},
	{"Security", "user acl quota security"},
	{"Server", "dev serve gateway healthcheck kubernetes"},
	{"Cluster", "cluster node partition shard ops client"},
	{"Backup and Mirror", "backup mirror"},
	{"Diagnostic", "bench debug torture"},
}

func groupByTask(root *cobra.Command) {
	for _, task := range tasks {
		root.AddGroup(&cobra.Group{ID: task.title, Title: task.title + " Commands:"})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(task.commands), cmd.Name()) {
				cmd.GroupID = task.title
			}
		}
	}
}

// flagAliases are the spellings of Kafka's tools.
var flagAliases = map[string]string{
	"bootstrap-server":  "brokers",
	"bootstrap-servers": "brokers",
	"broker-list":       "brokers",
}

// acceptAliases lets a command take other spellings of its flags. Its help does not show them.
func acceptAliases(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(flagAliases[name], name))
	})
	if output := flags.Lookup("output"); output != nil && flags.Lookup("format") == nil { // with both, --json is ambiguous
		cmdutil.Shortcut(flags, "json", output.Name, "json")
	}
}

// flagEquivalents are flags that cannot be aliases, with the flag that a command must have for the advice.
var flagEquivalents = map[string]struct{ needs, advice string }{
	"json":            {"format", "use --format json for the input, or -o json for the result"},
	"wait":            {"timeout", "use --timeout to say how long to wait"},
	"execute":         {"dry-run", "the command acts unless you give --dry-run"},
	"from-beginning":  {"to", "use --to start"},
	"to-earliest":     {"to", "use --to start"},
	"to-latest":       {"to", "use --to end"},
	"max-messages":    {"max", "use --max"},
	"command-config":  {"brokers", importAdvice},
	"consumer.config": {"brokers", importAdvice},
	"producer.config": {"brokers", importAdvice},
}

const importAdvice = "run raftsman profile import NAME FILE once, and then use --profile NAME"

// explainFlag adds our spelling to the error about a flag.
func explainFlag(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		name := unknown.GetSpecifiedName()
		if e, found := flagEquivalents[name]; found && cmd.Flag(e.needs) != nil {
			return fmt.Errorf("%w; %s", err, e.advice)
		}
		if words := strings.Fields(cmd.Use); (name == "topic" || name == "group") && len(words) > 1 &&
			(strings.EqualFold(words[1], name) || cmd.Parent().Name() == name) {
			return fmt.Errorf("%w; give the %s as an argument: %s", err, name, cmd.UseLine())
		}
	}
	return cmdutil.SuggestFlag(cmd, err)
}

package cli

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const docsFile = "../../docs/reference/cli.md"

// TestDocumentedCommands: docs/reference/cli.md is what the commands say; go test -run
// TestDocumentedCommands -update writes it.
func TestDocumentedCommands(t *testing.T) {
	want := documentation()
	if *update {
		if err := os.WriteFile(docsFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(docsFile)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Error("docs/reference/cli.md is not what the commands say: go test ./internal/cli -run TestDocumentedCommands -update")
	}
}

func documentation() string {
	root := newRoot()
	var commands []*cobra.Command
	eachCommand(root, func(cmd *cobra.Command) {
		if cmd.HasParent() && (!cmd.HasSubCommands() || cmd.Long != "") {
			commands = append(commands, cmd)
		}
	})
	var b strings.Builder
	b.WriteString("# Commands\n\n<!-- generated: go test ./internal/cli -run TestDocumentedCommands -update -->\n\n")
	fmt.Fprintf(&b, "%s\n\n```console\n%s\n```\n\n| Command | What it does |\n|---|---|\n", root.Long, unindented(root.Example))
	for _, cmd := range commands {
		fmt.Fprintf(&b, "| %s | %s |\n", commandLink(cmd), cmd.Short)
	}
	shared := sharedFlags(commands)
	fmt.Fprintf(&b, "\n## Shared flags\n\nEvery command takes these:\n\n```text\n%s```\n\nEach command lists which of these it takes:\n\n```text\n%s```\n",
		root.PersistentFlags().FlagUsagesWrapped(100), shared.FlagUsagesWrapped(100))
	said := map[string]*cobra.Command{}
	for _, cmd := range commands {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n```console\n%s\n```\n", cmd.CommandPath(), commandText(cmd, shared, said), unindented(cmd.Example))
	}
	return b.String()
}

func commandLink(cmd *cobra.Command) string {
	return fmt.Sprintf("[`%s`](#%s)", cmd.CommandPath(), strings.ReplaceAll(cmd.CommandPath(), " ", "-"))
}

// commandText is a command's help, with links in place of what the manual says elsewhere.
// said has the first command with each paragraph.
func commandText(cmd *cobra.Command, shared *pflag.FlagSet, said map[string]*cobra.Command) string {
	paragraphs, links := []string{cmd.UseLine()}, ""
	for p := range strings.SplitSeq(cmp.Or(cmd.Long, cmd.Short+"."), "\n\n") {
		if first := said[p]; first != nil && strings.HasPrefix(p, "Exit codes") {
			links += "\nThe exit codes are those of " + commandLink(first) + ".\n"
			continue
		}
		said[p], paragraphs = cmd, append(paragraphs, p)
	}
	flags, settings := commandFlags(cmd)
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	var names []string
	for _, f := range flags {
		if s := shared.Lookup(f.Name); s != nil && meaning(s) == meaning(f) {
			names = append(names, "`--"+f.Name+"`")
		} else {
			own.AddFlag(f)
		}
	}
	if own.HasFlags() {
		paragraphs = append(paragraphs, strings.TrimRight(own.FlagUsagesWrapped(100), "\n"))
	}
	if len(names) > 0 {
		links += "\n[Shared flags](#shared-flags): " + strings.Join(names, ", ") + ".\n"
	}
	if settings {
		links += "\nIt takes all [settings of a node](configuration.md) as flags.\n"
	}
	return "```text\n" + strings.Join(paragraphs, "\n\n") + "\n```\n" + links
}

// commandFlags returns a command's visible flags. If it has all of serve's, those are left out.
func commandFlags(cmd *cobra.Command) (flags []*pflag.Flag, settings bool) {
	serve, _, _ := cmd.Root().Find([]string{"serve"})
	settings = true
	serve.LocalFlags().VisitAll(func(f *pflag.Flag) {
		own := cmd.LocalFlags().Lookup(f.Name)
		settings = settings && own != nil && own.Hidden == f.Hidden
	})
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && (!settings || serve.LocalFlags().Lookup(f.Name) == nil) {
			flags = append(flags, f)
		}
	})
	return flags, settings
}

// meaning is equal for flags that one description covers. Either address stands in for the other, so their defaults do not count.
func meaning(f *pflag.Flag) [4]string {
	if f.Name == "brokers" || f.Name == "http" {
		return [4]string{f.Name, f.Shorthand, f.Usage}
	}
	return [4]string{f.Name, f.Shorthand, f.Usage, f.DefValue}
}

// sharedFlags returns the most common meaning of each flag that at least four commands share.
func sharedFlags(commands []*cobra.Command) *pflag.FlagSet {
	var all []*pflag.Flag
	uses := map[[4]string]int{}
	for _, cmd := range commands {
		flags, _ := commandFlags(cmd)
		for _, f := range flags {
			all = append(all, f)
			uses[meaning(f)]++
		}
	}
	slices.SortStableFunc(all, func(a, b *pflag.Flag) int { return uses[meaning(b)] - uses[meaning(a)] })
	shared := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, f := range all {
		if uses[meaning(f)] >= 4 && shared.Lookup(f.Name) == nil {
			shared.AddFlag(f)
		}
	}
	return shared
}

// unindented is an example with a prompt, as in a terminal.
func unindented(example string) string {
	var lines []string
	for line := range strings.Lines(example) {
		prompt := "$ "
		if len(lines) > 0 && strings.HasSuffix(lines[len(lines)-1], `\`) {
			prompt = "    "
		}
		lines = append(lines, prompt+strings.TrimSpace(line))
	}
	return strings.Join(lines, "\n")
}

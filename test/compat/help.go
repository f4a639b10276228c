package compat

import (
	"cmp"
	"go/ast"
	"go/types"
	"regexp"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/units"
)

// Help is what `raftsman COMMAND --help` says.
type Help struct {
	Path     []string // the command that printed it, without the program's name
	Aliases  []string // including its own name, if it has any
	Commands []string
	Flags    map[string]Flag
	Examples []string
}

// Flag is one line of Help.
type Flag struct {
	Shorthand string
	Type      string // "bool" if it takes no value
	Default   string // without quotes, and sizes and durations in one spelling; "" if none is shown
}

var (
	flagLine    = regexp.MustCompile(`^  (?:-(\w), |    )--([\w.-]+)(?: (\w+))?`)
	flagDefault = regexp.MustCompile(`\(default ("[^"]*"|\S+)\)$`)
	commandLine = regexp.MustCompile(`^  ([a-z][\w-]*)`)
	commandWord = regexp.MustCompile(`^[a-z][\w-]*$`)
)

// ParseHelp reads the sections of cobra's usage template.
func ParseHelp(text string) Help {
	h := Help{Flags: make(map[string]Flag)}
	_, text, _ = strings.Cut("\n"+text, "\nUsage:\n")
	usage, text, _ := strings.Cut(text, "\n")
	for i, word := range strings.Fields(usage) {
		if !commandWord.MatchString(word) {
			break
		}
		if i > 0 {
			h.Path = append(h.Path, word)
		}
	}
	var section, examples, flag string
	descriptions := make(map[string]string)
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case line == "":
		case line[0] != ' ':
			section = line
		case section == "Examples:":
			examples += line + "\n"
		case section == "Aliases:":
			h.Aliases = strings.Split(strings.TrimSpace(line), ", ")
		case strings.HasSuffix(section, "Commands:"):
			if match := commandLine.FindStringSubmatch(line); match != nil {
				h.Commands = append(h.Commands, match[1])
			}
		case strings.HasSuffix(section, "Flags:"):
			if match := flagLine.FindStringSubmatch(line); match != nil {
				flag = match[2]
				h.Flags[flag] = Flag{Shorthand: match[1], Type: cmp.Or(match[3], "bool")}
			}
			descriptions[flag] += " " + strings.TrimSpace(line)
		}
	}
	for name, f := range h.Flags {
		if match := flagDefault.FindStringSubmatch(descriptions[name]); match != nil {
			f.Default = canonicalDefault(f.Type, strings.Trim(match[1], `"`))
			h.Flags[name] = f
		}
	}
	h.Examples = commandLines(examples)
	return h
}

func canonicalDefault(flagType, text string) string {
	if d, err := units.ParseDuration(text); err == nil && flagType == "duration" {
		return d.String()
	}
	if n, err := units.ParseSize(text); err == nil && strings.Contains(flagType, "int") {
		return strconv.FormatInt(n, 10)
	}
	return text
}

// HiddenFlags returns the names of flags that some command leaves out of its help.
func (s *Source) HiddenFlags() []string {
	const set = "(*github.com/spf13/pflag.FlagSet)."
	return s.Arguments(set+"MarkHidden", set+"MarkDeprecated")
}

// HiddenCommands returns the names of commands that their parent's help leaves out.
func (s *Source) HiddenCommands() []string {
	names := Facts{}
	s.inspect(func(n ast.Node) {
		literal, ok := n.(*ast.CompositeLit)
		if !ok || types.TypeString(deref(s.info.TypeOf(literal)), nil) != "github.com/spf13/cobra.Command" {
			return
		}
		if keyedField(literal, "Hidden") != nil || keyedField(literal, "Deprecated") != nil {
			for _, use := range s.flow.strings(keyedField(literal, "Use"), nil) {
				name, _, _ := strings.Cut(use, " ")
				names[name] = true
			}
		}
	})
	return names.Sorted()
}

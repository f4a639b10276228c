package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	quotedCommand = regexp.MustCompile("`raftsman\\s+([a-z][^`]*)`")
	shellCommand  = regexp.MustCompile(`(?:\$ |\| |bin/| /|\$\()raftsman ([a-z].*)`)
	commandEnd    = regexp.MustCompile("(?s)[|;&#`')].*")
	longFlag      = regexp.MustCompile(`\s--([a-z][a-z0-9-]*)`)
)

func TestManualNamesExistingCommandsAndFlags(t *testing.T) {
	root, checked := newRoot(), 0
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md"} {
		pages, err := filepath.Glob("../../" + pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range pages {
			for _, line := range commandsIn(t, page) {
				checked++
				cmd, rest, err := root.Find(strings.Fields(line))
				if err != nil || cmd.HasSubCommands() && len(rest) > 0 && rest[0] >= "a" && rest[0] < "{" {
					t.Errorf("%s: there is no command raftsman %s", page, line)
					continue
				}
				for _, flag := range longFlag.FindAllStringSubmatch(line, -1) {
					if flag[1] != "help" && cmd.Flag(flag[1]) == nil {
						t.Errorf("%s: %s has no --%s", page, cmd.CommandPath(), flag[1])
					}
				}
			}
		}
	}
	if checked < 200 {
		t.Errorf("found only %d commands in the manual", checked)
	}
}

// commandsIn returns the arguments of each raftsman command on a page.
func commandsIn(t *testing.T, page string) (lines []string) {
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(data), "\\\n", " ")
	for _, m := range append(quotedCommand.FindAllStringSubmatch(text, -1), shellCommand.FindAllStringSubmatch(text, -1)...) {
		lines = append(lines, commandEnd.ReplaceAllString(m[1], ""))
	}
	return lines
}

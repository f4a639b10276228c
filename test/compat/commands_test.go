//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
)

const commandReference = "docs/reference/cli.md"

// attempts is how often a difference must show. Leaders, ids and optional fields differ between any two clusters.
const attempts = 5

// TestCommands runs the release's documented commands on a cluster of each version. Many need a state that the
// test does not set up, so the release decides what the result must be.
func TestCommands(t *testing.T) {
	t.Parallel()
	release, current := versions(t)
	steps := current.upgradeSteps(t)
	all := sessions(t, release)
	var played, succeeded atomic.Int64
	t.Cleanup(func() {
		if int(played.Load()) == len(all) {
			requireAtLeast(t, 250, int(succeeded.Load()))
		}
	})
	for name, commands := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want, successes := play(t, release, release, commands)
			played.Add(1)
			succeeded.Add(successes)
			got, _ := play(t, current, release, commands)
			lost := want.lost(got, steps)
			for i := 1; i < attempts && len(lost) > 0; i++ {
				t.Logf("again, because of %q", slices.Sorted(maps.Keys(lost)))
				want, _ = play(t, release, release, commands)
				got, _ = play(t, current, release, commands)
				again := want.lost(got, steps)
				maps.DeleteFunc(lost, func(description string, _ fact) bool { return again[description] == fact{} })
			}
			report(t, lost)
		})
	}
}

var (
	creates  = regexp.MustCompile(`raftsman \w+ (create|keygen|register|import)`)
	asks     = regexp.MustCompile(`raftsman (apply|\w+ (delete-offsets|delete|trim|prune|abort|recopy|decommission|resize|retire-ca|bundle))\b`)
	destroys = regexp.MustCompile(`raftsman \w+ (delete|prune|promote|switch|decommission|rotate-ca|retire-ca|restore-metadata)( |$)`)
)

// sessions returns the documented commands that can run, grouped by the cluster that they share: that of a
// page, or of a top-level command in the reference.
func sessions(t *testing.T, release version) map[string][]string {
	all := map[string][]string{}
	add := func(name, text string) {
		for _, command := range documentedCommands(text) {
			if _, ok := runnable(command); ok {
				all[name] = append(all[name], command)
			} else if testing.Verbose() {
				t.Log("not run:", command)
			}
		}
	}
	for _, part := range strings.Split(release.read(t, commandReference), "\n## raftsman ")[1:] {
		add("raftsman-"+strings.Fields(part)[0], part)
	}
	for _, commands := range all { // the reference is in alphabetical order
		slices.SortStableFunc(commands, func(a, b string) int { return turn(a) - turn(b) })
	}
	for _, page := range release.manual(t) {
		if page != commandReference {
			add(strings.ReplaceAll(strings.TrimPrefix(page, "docs/"), "/", "-"), release.read(t, page))
		}
	}
	return all
}

// turn puts the commands that create something first, and those that destroy something last.
func turn(command string) int {
	switch {
	case creates.MatchString(command):
		return -1
	case destroys.MatchString(command):
		return 1
	}
	return 0
}

var (
	printsRecords = regexp.MustCompile(`raftsman consume [^|]*$`)
	timestamp     = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z|\b\d{13}\b`)
)

// play runs the release's commands on a new cluster of a version.
func play(t *testing.T, v, release version, commands []string) (found facts, successes int64) {
	s := startSandbox(t, v, release, strings.Join(commands, "\n"))
	defer s.close()
	found = facts{}
	for _, command := range commands {
		line, _ := runnable(command)
		if strings.HasPrefix(line, "raftsman mirror status") {
			s.awaitMirrors()
		}
		out, code := s.run(line)
		if code == exitcode.Refused && asks.MatchString(line) { // a person would answer yes
			out, code = s.run(asks.ReplaceAllString(line, "$0 --yes"))
		}
		if code == exitcode.Refused {
			found[command+" is refused"] = fact{name: command}
		}
		if code != 0 {
			continue
		}
		successes++
		success := command + " succeeds"
		found[success] = fact{name: command}
		if printsRecords.MatchString(command) {
			for record := range strings.Lines(timestamp.ReplaceAllString(out, "TIME")) {
				found[command+" prints "+strings.TrimSpace(record)] = fact{name: command, partOf: success}
			}
			continue
		}
		for decoder := json.NewDecoder(strings.NewReader(out)); ; {
			var value any
			if decoder.Decode(&value) != nil {
				break
			}
			addFields(found, command+" prints ", value, success)
		}
	}
	return found, successes
}

// addFields adds the fields of a JSON value with their types.
func addFields(found facts, path string, value any, partOf string) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			addFields(found, path+"[]", element, partOf)
		}
	case map[string]any:
		for name, field := range value {
			if field != nil {
				description := fmt.Sprintf("%s.%s as %T", path, name, field)
				found[description] = fact{name: name, partOf: partOf}
				addFields(found, path+"."+name, field, description)
			}
		}
	}
}

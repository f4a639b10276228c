package compat

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ParseAccepted returns the entries of accepted.txt by test name. Each must follow a
// comment in the same paragraph, which gives its reason.
func ParseAccepted(text string) (map[string][]string, error) {
	entries := make(map[string][]string)
	test, explained := "", false
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case line == "" || line[0] == '#':
			explained = line != ""
		case line[0] == '[':
			test = strings.Trim(line, "[]")
		case !explained:
			return nil, fmt.Errorf("accepted.txt gives no reason for %s", line)
		default:
			entries[test] = append(entries[test], line)
		}
	}
	return entries, nil
}

// Unaccepted returns the differences that no entry matches, and the entries that match no
// difference. An entry is a whole difference, in which * stands for any text.
func Unaccepted(differences, entries []string) (unexpected, unused []string) {
	unexpected = slices.Clone(differences)
	for _, entry := range entries {
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(entry), `\*`, ".*") + "$")
		if !slices.ContainsFunc(differences, pattern.MatchString) {
			unused = append(unused, entry)
		}
		unexpected = slices.DeleteFunc(unexpected, pattern.MatchString)
	}
	return unexpected, unused
}

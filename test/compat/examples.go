package compat

import (
	"regexp"
	"strings"
)

var (
	continuation    = regexp.MustCompile(`\s*\\\n\s*`)
	trailingComment = regexp.MustCompile(`(^|\s+)# .*`)
	assignment      = regexp.MustCompile(`^(\w+)=\S+$`)
)

// commandLines joins continued lines, and drops comments and empty lines.
func commandLines(text string) (lines []string) {
	for line := range strings.Lines(continuation.ReplaceAllString(text, " ")) {
		if line = trailingComment.ReplaceAllString(strings.TrimSpace(line), ""); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// ManualExamples returns the commands that follow a "$ " prompt in a Markdown page. Shell
// variables that the page assigns are replaced by their values.
func ManualExamples(page string) (examples []string) {
	variables := make(map[string]string)
	for _, line := range commandLines(page) {
		line, ok := strings.CutPrefix(line, "$ ")
		if !ok {
			continue
		}
		if assignment.MatchString(line) {
			name, value, _ := strings.Cut(line, "=")
			variables[name] = value
			continue
		}
		for name, value := range variables {
			line = regexp.MustCompile(`\$`+name+`\b`).ReplaceAllLiteralString(line, value)
		}
		examples = append(examples, line)
	}
	return examples
}

var (
	// harmless matches what only looks like a path or an address: etcd keys, patterns,
	// times, partition lists and the host of an ACL.
	harmless = regexp.MustCompile(`[ =]/raftsman/|--keys-only / |--value '[^']*'|T\d\d:[\d:Z]+|--topic \S+|--host [\d.]+/\d+`)
	outside  = regexp.MustCompile(strings.Join([]string{
		`\d+\.\d+\.\d+\.\d+|localhost|[\w\]]:\d+|://[^{]`,
		`(-b|--brokers|--http|--join|--\S*(endpoints?|srv|url))[ =][^{ ]+( |$)|curl\b[^{]*$`,
		`(^|[\s='"<>(])(/|~\w)\S*|\.\./|\$\{?\w+`,
		`\b(RAFTSMAN_(HTTP|BROKERS|CONFIG)|ETCDCTL_ENDPOINTS|PATH|HOME)\b`,
		`raftsman (serve|dev|gateway|torture( -|$))|\bkill\b|&$`,
	}, "|"))
)

// Unconfined returns the first part of an example that could reach beyond the test's
// cluster and directory, or "". The cluster's addresses are placeholders such as {http}.
func Unconfined(example string) string {
	return strings.TrimSpace(outside.FindString(harmless.ReplaceAllString(example, " ")))
}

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

const (
	ownAddress  = `(https?://)?\{[\w-]+\}`
	addressFlag = `--(brokers|(source-)?http|join|(reverse-)?from|nodes|seeds|schema-registry|\S*(endpoints?|srv|url))[ =]`
)

var (
	// harmless matches the permitted forms of what outside would refuse.
	harmless = regexp.MustCompile(strings.Join([]string{
		// etcd keys, patterns, times, partition lists and the host of an ACL
		`[ =]/raftsman/|--keys-only / |--value '[^']*'|T\d\d:[\d:Z]+|--topic \S+|--host [\d.]+/\d+`,
		`(-b |` + addressFlag + `)(` + ownAddress + `,?)+( |$)`,
		`\bcurl( +(-[siG]+|-X \w+|(-H|-d|--data-urlencode) '[^'@]*'|` + ownAddress + `/[\w./-]*|'` + ownAddress + `/[^']*'))+( \||$)`,
		`\b(RAFTSMAN_RACK|ETCDCTL_API|ETCDCTL_CACERT)=`,
	}, "|"))
	outside = regexp.MustCompile(strings.Join([]string{
		`\d+\.\d+\.\d+\.\d+|localhost|[\w\]]:\d+|://[^{]`,
		`(\s-[a-z]*b|` + addressFlag + `)\S*|\bcurl\b`,
		`(^|[\s='"<>(@])(/|~\w|\.\.)\S*|/\.\.|\.\./|\$\{?\w+`,
		`\b((RAFTSMAN|ETCDCTL|AWS)_\w+|PATH|HOME)\b`,
		`raftsman( +-\S+( +\S+)?)* +(serve|dev|gateway|torture( -|$))|\bkill\b|&$`,
	}, "|"))
)

// Unconfined returns the first part of an example that could reach beyond the test's
// cluster and directory, or "". The cluster's addresses are placeholders such as {http}.
func Unconfined(example string) string {
	return strings.TrimSpace(outside.FindString(harmless.ReplaceAllString(example, " ")))
}

package clients

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// A page is a page of the manual, with the test's addresses in place of its examples.
type page struct {
	t          testing.TB
	name, text string
	addresses  *strings.Replacer
}

// readPage takes a path below docs, and pairs of an example and its replacement.
func readPage(t testing.TB, name string, addresses ...string) page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", name))
	check(t, err)
	return page{t, name, string(text), strings.NewReplacer(addresses...)}
}

// block returns the first code block in a language.
func (p page) block(language string) string {
	_, text, _ := strings.Cut(p.text, "```"+language+"\n")
	text, _, _ = strings.Cut(text, "```")
	return p.addresses.Replace(text)
}

// commands returns the rest of each command line that starts with prefix.
func (p page) commands(prefix string) (rests []string) {
	for line := range strings.Lines(p.text) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "$ "+prefix); ok {
			rests = append(rests, rest)
		}
	}
	return rests
}

// try runs a command line against a cluster. The page must have exactly that line, apart from a last --yes.
func (p page) try(c *cluster, line string) (string, error) {
	shows := func(typed string) bool {
		return strings.Contains(p.text, "$ "+typed+"\n") || strings.Contains(p.text, "`"+typed+"`")
	}
	if !shows(line) && !shows(strings.TrimSuffix(line, " --yes")) {
		return "", fmt.Errorf("%s lacks the command %s", p.name, line)
	}
	out, err := c.shell(p.addresses.Replace(line))
	p.t.Logf("$ %s\n%s", line, out)
	return out, err
}

func (p page) run(c *cluster, line string) string {
	p.t.Helper()
	out, err := p.try(c, line)
	check(p.t, err)
	return out
}

// shell runs raftsman or etcdctl against the cluster, and returns the standard output.
func (c *cluster) shell(line string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), longWait)
	defer cancel()
	var stderr output
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	cmd.Dir, cmd.Stderr = c.Dir, &stderr
	cmd.Env = []string{
		"PATH=" + filepath.Dir(harness.Binary(c.t, "raftsman")), "HOME=" + c.Dir, "ETCDCTL_ENDPOINTS=" + strings.Join(c.EtcdURL, ","),
		"RAFTSMAN_BROKERS=" + strings.Join(c.Kafka, ","), "RAFTSMAN_HTTP=" + strings.Join(c.HTTP, ","),
	}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", line, err, stderr.String())
	}
	return string(out), err
}

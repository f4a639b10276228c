package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestCommandsRefuseToServeStrangers(t *testing.T) {
	clitest.ClearEnv(t)
	dir := filepath.Join(t.TempDir(), "data")
	f := func(line string, want ...string) {
		t.Helper()
		expectLine(t, exitcode.Usage, "", strings.ReplaceAll(line, "DIR", dir), want...)
		if _, err := os.Stat(dir); err == nil {
			t.Fatalf("%s has made its data directory", line)
		}
	}
	for _, command := range []string{"serve", "config check"} {
		f(command+" --data-dir DIR --http-addr 192.0.2.1:8080", "--http-addr", "--secure", "--insecure")
		f(command+" --data-dir DIR --seeds 192.0.2.1:8080", "--seeds", "--secure", "--insecure")
		f(command+" --data-dir DIR --seeds 192.0.2.1:8080 --secure=false", "--insecure")
		f(command+" --data-dir DIR --secure --bootstrap --allow-plaintext", "--allow-plaintext", "--insecure")
		f(command+" --data-dir DIR --secure --bootstrap --etcd-endpoints https://192.0.2.1:2379", "--etcd-cert", "--insecure-etcd")
	}
	f("gateway --nodes 127.0.0.1:1 --addr 192.0.2.1:9092", "--addr", "--tls-cert", "--insecure")
	f("gateway --nodes 127.0.0.1:1 --http-addr 192.0.2.1:8080", "--http-addr", "--insecure")
	f("gateway --nodes 127.0.0.1:1 --addr 192.0.2.1:9092 --gateway-secret-file none --allow-plaintext", "--allow-plaintext", "--insecure")
	f("dev --data-dir DIR --host 192.0.2.1", "--host", "--secure", "--insecure")
	f("dev --data-dir DIR --kafka-listener more=192.0.2.1:9192", "--kafka-listener", "--insecure")

	t.Setenv("RAFTSMAN_INSECURE", "true")
	expectLine(t, 0, "", "config check --seeds 192.0.2.1:8080 --data-dir "+dir, "valid")
}

func TestInstallationsAreSecuredOrSayInsecure(t *testing.T) {
	var (
		server        = regexp.MustCompile(`^(serve|gateway|dev) `)
		onNetwork     = regexp.MustCompile(`0\.0\.0\.0|--(seeds|join) (vm|10\.)|--discover\b|--allow-plaintext`)
		securedOrTold = regexp.MustCompile(`--(insecure|secure|join-secret-file|join-token|join-token-file|gateway-secret-file|tls-cert)\s`)
		yamlBlock     = regexp.MustCompile("(?s)```yaml\n(.*?)```")
		fileOnNetwork = regexp.MustCompile(`(?m)^\s*[a-z-]+-addr: 0\.0\.0\.0`)
		fileSaysWhich = regexp.MustCompile(`\A(.*\n){0,2}\s*insecure: true|(?m)^\s*secure: true`)
	)
	var files []string
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md", "deploy/systemd/*.yaml"} {
		found, err := filepath.Glob("../../" + pattern)
		expect.NoError(t, err)
		files = append(files, found...)
	}
	checked := 0
	for _, file := range files {
		for _, line := range commandsIn(t, file) {
			if !server.MatchString(line) || !onNetwork.MatchString(line) {
				continue
			}
			checked++
			if !securedOrTold.MatchString(line + " ") {
				t.Errorf("%s: raftsman %s is neither secured nor --insecure", file, line)
			}
		}
		text, err := os.ReadFile(file)
		expect.NoError(t, err)
		settings := yamlBlock.FindAllSubmatch(text, -1)
		if strings.HasSuffix(file, ".yaml") {
			settings = [][][]byte{{nil, text}}
		}
		for _, block := range settings {
			if fileOnNetwork.Match(block[1]) && !fileSaysWhich.Match(block[1]) {
				t.Errorf("%s has settings that are not secured, and do not begin with insecure:\n%s", file, block[1])
			}
		}
	}
	if checked < 10 {
		t.Errorf("found only %d commands that listen on a network", checked)
	}
}

package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// preferred returns the word to use instead of a synonym, or "".
func preferred(synonyms map[string]string, word string) string {
	for ours, others := range synonyms {
		if slices.Contains(strings.Split(others, ", "), word) {
			return ours
		}
	}
	return ""
}

func TestCommandsShareOneVocabulary(t *testing.T) {
	verbs := map[string]string{"set": "alter, update, edit, change, modify", "create": "add, new", "delete": "remove, rm, drop", "list": "ls", "describe": "show, info"}
	flags := map[string]string{"dry-run": "validate-only, validate, check, preview, plan", "timeout": "wait, deadline, max-wait", "yes": "no-confirm, confirm"}
	previews := regexp.MustCompile(`(change|create|delete|remove|write) nothing|only show|what would be`)
	root := newRoot()
	eachCommand(root, func(cmd *cobra.Command) {
		if ours := preferred(verbs, cmd.Name()); ours != "" {
			t.Errorf("%s: use the verb %s", cmd.CommandPath(), ours)
		}
		if cmd.Parent() == root && cmd.GroupID == "" && !cmd.Hidden && cmd.Name() != "version" && cmd.Name() != "completion" {
			t.Errorf("%s is in no section of the help: add it to tasks", cmd.CommandPath())
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if ours := preferred(flags, f.Name); ours != "" {
				t.Errorf("%s --%s: use --%s", cmd.CommandPath(), f.Name, ours)
			}
			if previews.MatchString(f.Usage) && cmd.Flag("dry-run") == nil {
				t.Errorf("%s --%s is about a preview: add --dry-run", cmd.CommandPath(), f.Name)
			}
		})
		for theirs, ours := range flagAliases {
			expect.That(cmd.CommandPath(), cmd.Flag(theirs) == cmd.Flag(ours)).Is(t, cmd.CommandPath(), true)
		}
		if cmd.Flag("output") != nil && cmd.CommandPath() != "raftsman produce" {
			expect.That(cmd.ParseFlags([]string{"--json"}), cmd.Flag("output").Value).Is(t, nil, "json")
		}
	})
}

func TestTablesShareOneVocabulary(t *testing.T) {
	columns := map[string]string{
		"IN SYNC": "ISR, IN-SYNC", "LEADER": "LED BY", "SIZE": "BYTES", "NODE": "BROKER", "CLIENT-ID": "CLIENT, CLIENT ID",
		"STATE": "STATUS", "SOURCE": "ORIGIN", "SETTING": "CONFIG, KEY", "the kind of thing that it names": "NAME",
	}
	heading := regexp.MustCompile(`(Heading\(w, |\[\]string\{)"?[A-Zo].*`)
	files, _ := filepath.Glob("*cmd/*.go")
	seen := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		expect.NoError(t, err)
		for _, line := range heading.FindAllString(string(source), -1) {
			seen++
			for name := range strings.SplitSeq(line, `"`) {
				if ours := preferred(columns, name); ours != "" {
					t.Errorf("%s has the column %s: use %s", file, name, ours)
				}
			}
		}
	}
	if seen < 40 {
		t.Errorf("found only %d headings", seen)
	}
}

func TestOtherSpellings(t *testing.T) {
	clitest.ClearEnv(t)
	refused := func(line, want string) {
		t.Helper()
		expectLine(t, exitcode.Usage, "", line, want)
	}
	refused("produce t --json", "use --format json")
	refused("consume --topic t --from-beginning", "as an argument: raftsman consume TOPIC")
	refused("group reset g --from-beginning", "use --to start")
	refused("group reset g --to start --dry-run --execute", "either")
	refused("node drain 1 --wait", "--timeout")
	refused("topic list --command-config client.properties", "profile import")
	consume, _, _ := newRoot().Find([]string{"consume"})
	expect.That(consume.ParseFlags([]string{"--offset=end", "--from-beginning"}), consume.Flag("offset").Value).Is(t, nil, "start")
	if out := expectLine(t, 0, "", "config print --json --config "+os.DevNull); strings.Contains(out, `"name": "json"`) {
		t.Error("--json is listed as a node's setting")
	}
}

func TestConfigCheck(t *testing.T) {
	clitest.ClearEnv(t)
	dir := t.TempDir()
	check := func(code int, settings, want string) {
		t.Helper()
		file := filepath.Join(dir, "node.yaml")
		expect.NoError(t, os.WriteFile(file, []byte("data-dir: "+filepath.Join(dir, "data")+"\n"+settings), 0o600))
		expectLine(t, code, "", "config check "+file, want)
		expectLine(t, 0, "", "config print --config "+file)
	}
	check(0, "", "valid")
	check(0, "secure: true\nbootstrap: true", "valid")
	check(exitcode.Usage, "kafka-addr: nonsense", "line 2")
	check(exitcode.Usage, "secure: true", "certificate")
	check(exitcode.Usage, "tls-cert: none.pem\ntls-key: none.pem\ntls-ca: none.pem", "none.pem")
	check(exitcode.Usage, "secure: true\nbootstrap: true\ntls-client-ca: none.pem", "none.pem")
	check(exitcode.Usage, "discover: true\ncluster-secret-file: none", "--cluster-secret-file")
	check(exitcode.Usage, "etcd-cert: root.go\netcd-key: root.go", "--etcd-cert")
	check(exitcode.Usage, "schema-registry: https://a\nschema-registry-ca: none.pem", "--schema-registry-ca")
	check(exitcode.Usage, "join-token: cut", "malformed")
	check(exitcode.Usage, "join-token-file: none", "--join-token-file")
	check(exitcode.Usage, "secure: true\njoin: a:1", "no certificate")
	check(exitcode.Usage, "secure: true\nseeds: a:1", "--join-secret-file")
	secret := filepath.Join(dir, "secret")
	check(exitcode.Usage, "seeds: a:1\njoin-secret-file: "+secret, "--join-secret-file")
	expectLine(t, 0, "", "security create-secret "+secret)
	check(0, "seeds: a:1\njoin-secret-file: "+secret, "valid")
	expect.That(os.Stat(filepath.Join(dir, "data"))).Is(t, expect.Any, os.ErrNotExist)
}

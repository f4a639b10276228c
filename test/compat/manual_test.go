package compat

import (
	"regexp"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

var (
	// prompt matches a command up to its comment, with continued lines and those inside quotes.
	prompt     = regexp.MustCompile(`(?m)^ *\$ ((?:[^\n'\\#]|\\\n?|'[^']*')+)`)
	assignment = regexp.MustCompile(`^(\w+)=(\S+)$`)
)

// documentedCommands returns the commands that follow a prompt, each as one line. Shell variables that the
// page assigns are replaced by their values.
func documentedCommands(page string) (commands []string) {
	var variables []string
	for _, m := range prompt.FindAllStringSubmatch(page, -1) {
		line := oneLine(strings.ReplaceAll(m[1], "\\\n", " "))
		if v := assignment.FindStringSubmatch(line); v != nil {
			variables = append(variables, "$"+v[1]+"/", v[2]+"/")
			continue
		}
		commands = append(commands, strings.NewReplacer(variables...).Replace(line))
	}
	return commands
}

// rewrites fit the commands to the test's clusters and directory. They apply in order.
var rewrites = []struct{ pattern, replacement string }{
	{`bin/raftsman`, "raftsman"},
	{`\b(10\.[\d.]+|vm\d):`, "127.0.0.1:"},
	{`(127.0.0.1:8080,){2}127.0.0.1:8080`, "127.0.0.1:8080,127.0.0.1:8081,127.0.0.1:8082"},
	{`--to (1,4,5|4,1,2|4,2,3)`, "--to 3,1,2"},
	{`curl -fs`, "curl -s"}, // setup.sh makes every curl fail on an error
	// The second cluster stands for each source.
	{`\b(kafka|east)-\d:909\d`, "127.0.0.1:19092"},
	{`\beast-\d:8080`, "127.0.0.1:18080"},
	{`(schema import) http://\S+`, "$1 http://127.0.0.1:18080/registry"},
	{`(/var|s3:/)/backups/`, "backups/"},
	{`(restore-security .*--data-dir) \S+`, "$1 restored"},
	{`/var/lib/raftsman`, "data/node-1"},
	{` /(etc|usr)/\S*/`, " "},
	{` && systemctl restart raftsman`, ""},
	{`config check`, "$0 --data-dir checked"},
	// serve would not end, and config print takes the same settings.
	{`raftsman serve `, "raftsman config print "},
	// Commands that would run for long end early.
	{` --(watch|follow)\b`, ""},
	{`(--timeout) \d+[mh]`, "$1 30s"},
	{`consume \S+ --group \S+$`, "$0 --max 1"},
	{`bench (produce|failover).*`, "$0 --duration 200ms"},
	{`(--fill|--records) \d+`, "$1 10"},
	{`--rate 10$`, "--rate 10000"},
	{`mirror promote \w+( --topics .*)?$`, "$0 --force"}, // otherwise the source must be idle for 10 s
}

// programs are all that the commands find on their PATH, beside raftsman and etcdctl.
var programs = []string{"curl", "grep", "jq", "mv", "seq"}

var (
	ownProgram = regexp.MustCompile(`^ *((RAFTSMAN_RACK|ETCDCTL_API)=\w+ )?(raftsman|etcdctl|echo|printf|` + strings.Join(programs, "|") + `) `)
	quoted     = regexp.MustCompile(`'[^']*'`)
	// own matches the test's addresses and etcd keys, and texts that only look like an address or a path.
	own = regexp.MustCompile(`(http://)?127\.0\.0\.1:(1?808\d|1?909\d|2379)\b| /raftsman/|'/[^']*/'|T\d\d:[\d:Z]+|\b(orders|proto):\d`)
	// foreign matches other addresses and files, servers, and the administration of etcd itself.
	foreign = regexp.MustCompile(`://|[\w\]]:\d{4}|[\s='"<>(](/|~|\.\.)|[$` + "`" + `]|--(azure|s3|unit)|` +
		`raftsman (dev|gateway|kubernetes|torture)|etcdctl (role|user|watch|elect)`)
)

// runnable rewrites a documented command, and reports whether it then stays on the test's clusters and files.
func runnable(command string) (string, bool) {
	for _, r := range rewrites {
		command = regexp.MustCompile(r.pattern).ReplaceAllString(command, r.replacement)
	}
	for part := range strings.FieldsFuncSeq(quoted.ReplaceAllString(command, "''"), func(r rune) bool { return strings.ContainsRune("|&;", r) }) {
		if !ownProgram.MatchString(part) {
			return command, false
		}
	}
	return command, !foreign.MatchString(own.ReplaceAllString(command, "_"))
}

func TestDocumentedCommands(t *testing.T) {
	page := "```console\n$ R=/raftsman/default\n$ etcdctl put $R/a \\\n    '{\"a\":\n  1}'   # it's a key\nOK\n```\n1. Then:\n\n   $ raftsman version\n"
	expect.That(documentedCommands(page)).Is(t, []string{`etcdctl put /raftsman/default/a '{"a": 1}'`, "raftsman version"})
}

func TestRunnable(t *testing.T) {
	for command, want := range map[string]bool{
		"echo hello | raftsman produce orders":                         true,
		"raftsman backup create s3://backups/raftsman":                 true,
		"curl -s http://10.0.0.1:8080/metrics | grep 'a|b'":            true,
		"etcdctl get /raftsman/default/topics/orders":                  true,
		"raftsman backup create s3://other/raftsman":                   false,
		"raftsman backup create azure://container":                     false,
		"raftsman topic list -b kafka.example.com:9092":                false,
		"raftsman schema import https://registry.example.com":          false,
		"echo 'seeds: []' >>/etc/raftsman/raftsman.yaml":               false,
		"raftsman completion fish > ~/.config/fish/completions/a.fish": false,
		"raftsman export > ../cluster.yaml":                            false,
		"raftsman version && systemctl stop raftsman":                  false,
		"echo $(hostname)":                                                  false,
		"raftsman kubernetes create-secret raftsman":                        false,
		`etcdctl put /raftsman/default/mirrors/a '{"from":["other:9092"]}'`: false,
	} {
		if rewritten, got := runnable(command); got != want {
			t.Errorf("%s is runnable: %t, want %t", rewritten, got, want)
		}
	}
}

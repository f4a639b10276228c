package cli

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

func inUTF16(text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b = append(b, byte(unit), byte(unit>>8))
	}
	return string(b)
}

func saved(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// expectLine runs a command line, checks its exit code and what it says, and returns its output.
func expectLine(t *testing.T, code int, stdin, line string, says ...string) string {
	t.Helper()
	path, args, _ := strings.Cut(line, " ")
	out, errs, got := (&commandCase{path: path, input: stdin}).typed(t, nil, args)
	if got != code {
		t.Errorf("%s: exit code %d, want %d\n%s%s", line, got, code, out, errs)
	}
	for _, want := range says {
		if !strings.Contains(out+errs, want) && !strings.Contains(strings.Join(strings.Fields(out+errs), " "), want) {
			t.Errorf("%s: no %q in\n%s%s", line, want, out, errs)
		}
	}
	return out
}

func TestDailyUse(t *testing.T) {
	clitest.ClearEnv(t)
	n := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.DrainTimeout = -1 }).Member(1).Node
	t.Run("one address", func(t *testing.T) { checkOneAddress(t, n.KafkaAddr(), n.HTTPAddr()) })
	t.Setenv("RAFTSMAN_BROKERS", n.KafkaAddr())
	t.Run("files as people save them", checkSavedFiles)
	t.Run("invalid lines", checkInvalidLines)
	t.Run("topics", checkTopicConveniences)
	t.Run("broker and group settings", checkConfigCommands)
	t.Run("HTTP", func(t *testing.T) { checkHTTPHints(t, n.HTTPAddr()) })
}

func checkOneAddress(t *testing.T, kafka, web string) {
	for _, address := range []string{"-b " + kafka, "--http " + web} {
		expectLine(t, 0, "", "topic ls "+address, "PARTITIONS")
		expectLine(t, 0, "", "cluster status "+address, kafka)
	}
	expectLine(t, 0, "", "profile create local --use --http "+web)
	expectLine(t, 0, "", "topic ls")
	expectLine(t, exitcode.Failed, "", "node ls -b "+clitest.DeadAddr(t), "can't reach")
	t.Setenv("RAFTSMAN_HTTP", clitest.DeadAddr(t))
	expectLine(t, exitcode.Failed, "", "topic ls", "can't reach")
	expectLine(t, 0, "", "topic ls --profile local")
	expectLine(t, exitcode.Usage, "", "topic ls --profile locl", `did you mean "local"`)
	expectLine(t, 0, "", "profile rm local --yes")
}

func checkSavedFiles(t *testing.T) {
	const clean = `{"key":"a","value":"é"}` + "\n" + `{"value":"two"}` + "\n"
	for name, tc := range map[string]struct{ content, flags, want string }{
		"crlf":       {"é\r\ntwo\r\n", "", "\té\n\ttwo\n"},
		"bom":        {"\ufeffé\ntwo", "", "\té\n\ttwo\n"},
		"utf16":      {inUTF16("é\r\n\r\ntwo\r\n"), "", "\té\n\ttwo\n"},
		"latin1":     {"\xe9\ntwo\n", "--encoding latin1", "\té\n\ttwo\n"},
		"raw":        {"\ufeff\xe9\r\n\n", "--raw", "\t\ufeff\xe9\r\n\t\n"},
		"tab":        {"a\tb\n", `--key-separator \t`, "a\tb\n"},
		"json16":     {inUTF16(clean), "--format json", "a\té\n\ttwo\n"},
		"blanklines": {clean + "\n \n\r\n", "--format json", "a\té\n\ttwo\n"},
		"object":     {`{"key":7,"value":{"id": 12345678901234567890}}`, "--format json", "7\t{\"id\": 12345678901234567890}\n"},
		"array":      {inUTF16("[\r\n{\"value\":1},\r\n{\"value\":2}\r\n]"), "--format json", "\t1\n\t2\n"},
		"old":        {`{"value":"x","timestamp":"2020-01-01T00:00:00Z"}`, "--format json", "\tx\n"},
	} {
		expectLine(t, 0, "", "produce "+name+" --create --file "+saved(t, tc.content)+" "+tc.flags)
		if got := expectLine(t, 0, "", "consume "+name+" --print-key"); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
	expectLine(t, 0, `{"value":1,"timestamp":1700000000123,"headers":{"a":"b"}}`, "produce millis --format json")
	expectLine(t, 0, "", "consume millis -o json", "2023-11-14T22:13:20.123Z", `{"key":"a","value":"b"}`)
}

func checkInvalidLines(t *testing.T) {
	const bad = "{\"value\":\"one\"}\n{\"value\":\"caf\xe9\"}\n{\"value\":\"three\"}\n"
	expectLine(t, exitcode.Usage, "", "produce checked --format json --file "+saved(t, bad), "line 2", "0xE9", "nothing was written")
	expectLine(t, exitcode.Refused, "", "topic describe checked", "does not exist")
	expectLine(t, exitcode.Usage, bad, "produce piped --format json", "line 2", "--from-line 2")
	expectLine(t, 0, strings.ReplaceAll(bad, "\xe9", "é"), "produce piped --format json --from-line 2")
	expectLine(t, 0, bad, "produce piped --format json --skip-invalid", "1 invalid line skipped")
	if got := expectLine(t, 0, "", "consume piped"); got != "one\ncafé\nthree\none\nthree\n" {
		t.Errorf("got %q", got)
	}
	large := saved(t, "small\n"+strings.Repeat("x", 2e6)+"\n")
	expectLine(t, exitcode.Usage, "", "produce piped --file "+large, "line 2", "max.message.bytes")
	expectLine(t, 0, "", "topic alter piped -c max.message.bytes=2MiB")
	expectLine(t, 0, "", "produce piped --file "+large, "2 records")
}

func checkTopicConveniences(t *testing.T) {
	expectLine(t, 0, "", "topic create orders-1 --dry-run", "can be created")
	expectLine(t, 0, "", "topic create orders-1 orders-2 orders -p 2 -r 1 -c retention.ms=7d", "created orders-1")
	expectLine(t, 0, "", "topic describe orders-*", "604800000 = 7d", "orders-2")
	expectLine(t, exitcode.Refused, "", "topic create none -p 0", "INVALID_PARTITIONS")
	expectLine(t, exitcode.Usage, "", "topic alter orders --delete-config retention.mss", "did you mean retention.ms?")
	expectLine(t, 0, "", "topic alter orders -r 1 --timeout 1m")
	expectLine(t, exitcode.Usage, `{"key":"k"}`, "produce orders-2 --format json", "line 1", `"value":null`)
	expectLine(t, 0, "x\n", "produce ordrs", `did you mean "orders"`)
	expectLine(t, 0, "a\nb\nc\n", "produce orders -p 1")
	expectLine(t, 0, "", "group reset billing --to start --topic orders:0 --execute")
	expectLine(t, 0, "", "group ls -o json", `"lag": 3`)
	expectLine(t, 0, "", "group reset biling --to start --topic orders --execute", `did you mean "billing"`)
	expectLine(t, 0, "", "topic trim --yes orders -p 1 --before 2")
	if got := expectLine(t, 0, "", "consume orders --offset @-7d"); got != "c\n" {
		t.Errorf("after the trim: %q", got)
	}
	expectLine(t, exitcode.Refused, "", "topic rm orders-1 ordes-2", "does not exist")
	expectLine(t, 0, "", "topic rm --yes --regex orders-[0-9]", "deleted orders-1", "deleted orders-2")
	expectLine(t, exitcode.Refused, "", "node drain 7")
	expectLine(t, 0, "", "cluster health -o json", "operation-refused")

	const hostile = "a\x1b[2J\u202e$(x)"
	out := expectLine(t, 0, "", "group reset "+hostile+" --to start --topic orders --execute")
	for _, line := range []string{"group ls", "group ls -o json", "group ls -o yaml", "group describe " + hostile, "__complete group describe b", "group rm --yes " + hostile} {
		out += expectLine(t, 0, "", line)
	}
	if strings.ContainsAny(out, "\x1b\u202e") {
		t.Errorf("a name controls the terminal: %q", out)
	}
}

func checkHTTPHints(t *testing.T, addr string) {
	for kind, want := range map[string]string{"application/json": "valueText", "": "send Content-Type: application/json"} {
		resp, err := http.Post("http://"+addr+"/raftsman.v1.RecordService/Produce", kind, strings.NewReader(`{"topic":"orders","records":[{"value":"hello world"}]}`))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		if resp.Body.Close(); !strings.Contains(string(body), want) {
			t.Errorf("Content-Type %q: %s %s", kind, resp.Status, body)
		}
	}
}

func TestSettingsAsPeopleWriteThem(t *testing.T) {
	clitest.ClearEnv(t)
	t.Setenv("HOME", "/home/a")
	t.Setenv("RAFTSMAN_DEFAULT_PARTITIONS", "12\r")
	const text = "wal-size-limit: 1GB\r\noffsets-retention: 14d\r\nauto-create-topics: no\r\ndata-dir: ~/data\r\nrack: 010\r\n"
	for _, content := range []string{text, "\ufeff" + text, inUTF16(text)} {
		got := strings.Join(strings.Fields(expectLine(t, 0, "", "config print --config "+saved(t, content))), " ")
		for _, want := range []string{"wal-size-limit 1GB", "offsets-retention 14d", "auto-create-topics false", "data-dir /home/a/data", "rack 010", "default-partitions 12 "} {
			if !strings.Contains(got, want) {
				t.Errorf("%q: no %q in %s", content, want, got)
			}
		}
	}
	expectLine(t, exitcode.Usage, "", "config print --config "+saved(t, "node-id: 010\n"), "line 1", "ambiguous")
	expectLine(t, exitcode.Usage, "", "config print --config "+saved(t, "rack:\u00a0a\ncluster: b\n"), "U+00A0")
	expectLine(t, 0, "", "config print --config "+saved(t, "rack:\ncluster: ~\netcd-endpoints:\n  -\n"), `line 2: key "cluster" has no value`)
	expectLine(t, 0, "", "config print --session-ttl 1s", "warning", "2s or more")
}

func checkConfigCommands(t *testing.T) {
	shows := func(line, want string) {
		t.Helper()
		expectWords(t, line, want)
	}
	shows("cluster config set log.retention.ms=14d", "set log.retention.ms=1209600000")
	shows("cluster config set log.retention.ms 30d --node 1", "set")
	shows("cluster config unset log.retention.ms --node 1 --dry-run", "would unset")
	shows("cluster config get", "30d node 1")
	shows("cluster config unset log.retention.ms --node 1 --accept-loss", "unset")
	shows("cluster config get log.retention.ms", "14d cluster 1")
	expectLine(t, exitcode.Refused, "", "cluster config set log.retention.ms=1d --node 0", "the running nodes are 1")
	shows("cluster config set leader.replication.throttled.rate=1000 log.roll.ms=1d", "set")
	shows("cluster config set leader.replication.throttled.rate= log.roll.ms=", "unset leader.replication.throttled.rate unset log.roll.ms")
	shows("cluster config get leader.replication.throttled.rate log.roll.ms", "rate - default 1 log.roll.ms - default 1")
	shows("group config set g consumer.session.timeout.ms=1m", "60000")
	shows("group config get g", "1m group")
	shows("group config unset g consumer.session.timeout.ms", "unset")
	shows("group config get g", "45s default")
}

func TestProfilesWithoutAddress(t *testing.T) {
	clitest.ClearEnv(t)
	expect := func(args, want string) {
		t.Helper()
		var errs strings.Builder
		err := Execute(t.Context(), strings.Fields("node list "+args), io.Discard, &errs, func(_ context.Context, addr string) (net.Conn, error) {
			return nil, errors.New("would dial " + addr)
		})
		if err == nil || !strings.Contains(errs.String()+err.Error(), want) {
			t.Errorf("%s: got %s%v, want %s", args, &errs, err, want)
		}
	}
	for _, content := range []string{"", "\ufeff# nothing\r\n", "{}", "brokers:\nhttp: []\n", "brokers: ''", "http: ['']"} {
		file := saved(t, content)
		expect("--profile-file "+file, file+" is empty")
		expect("--http given:1 --profile-file "+file, "would dial given:1")
	}
	expect("--profile-file "+os.DevNull, "would dial 127.0.0.1:8080")
	expect("--profile-file=", "--profile-file is empty: give it a value")
	expect("--profile=", "--profile is empty: give it a value")
	expect("--profile-file "+saved(t, "tls: true"), "so 127.0.0.1:8080 is used")
}

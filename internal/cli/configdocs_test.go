package cli

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// settingGroups are the sections of the configuration reference. A setting belongs to the
// first one that has a prefix of its name.
var settingGroups = []struct{ title, prefixes string }{
	{"Node", "config data-dir node-id rack"},
	{"Listeners", "kafka-addr kafka-advertise kafka-listener kafka-gateway- peer- http-"},
	{"Security", "secure join-token client-dir tls- allow-plaintext acl- super-users sasl- oauth- deny-file audit-log public-metrics"},
	{"Discovery", "discover bootstrap join cluster-secret-file etcd-client-port etcd-peer-port"},
	{"etcd", "etcd- cluster session-ttl"},
	{"Topics", "auto-create-topics default- raise-two-replicas message-max-bytes segment-bytes replica-selector"},
	{"Consumer groups", "group- offset"},
	{"Storage", "raft-store wal- min-free-disk rebuild-damaged scrub-rate compaction-"},
	{"Memory", "memory-limit max-replicas kafka-max-"},
	{"Replication", "catchup- rebalance- replica- drain-timeout leader- heartbeat-timeout election-timeout"},
	{"Logs, metrics and traces", "log- metrics- trace- pprof"},
}

func TestDocumentedSettings(t *testing.T) {
	const (
		path   = "../../docs/reference/configuration.md"
		marker = "<!-- from here on generated: go test ./internal/cli -run TestDocumentedSettings -update -->\n"
	)
	serve, _, err := newRoot().Find([]string{"serve"})
	if err != nil {
		t.Fatal(err)
	}
	rows := make([]string, len(settingGroups))
	serve.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		i := slices.IndexFunc(settingGroups, func(g struct{ title, prefixes string }) bool {
			return slices.ContainsFunc(strings.Fields(g.prefixes), func(p string) bool { return strings.HasPrefix(f.Name, p) })
		})
		if i < 0 {
			t.Fatalf("--%s belongs to no group of settings", f.Name)
		}
		rows[i] += fmt.Sprintf("| `%s` | %s | %s |\n", f.Name, strings.Trim(f.DefValue, "[]"), f.Usage)
	})
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(text), marker)
	want := head + marker
	for i, g := range settingGroups {
		want += fmt.Sprintf("\n## %s\n\n| Setting | Default | Meaning |\n|---|---|---|\n%s", g.title, rows[i])
	}
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != want {
		t.Errorf("%s is out of date: go test ./internal/cli -run TestDocumentedSettings -update", path)
	}
}

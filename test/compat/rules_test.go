//go:build compat

package compat

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// skipped are the examples that cannot run here.
var skipped = []struct{ pattern, reason string }{
	{`^(\w+=\S+ )*(go|make|bin/bench|\./deploy/\S+|test/\S+|docker|docker-compose) `, "builds the project or needs containers"},
	{`^(sudo|dpkg|systemctl|cd|cp|mv|rm|cat|sed|chown|chgrp|kill|\.) |/etc/default/|>>/etc/|--unit `, "administers the machine"},
	{`\b(kcat|grpcurl|openssl|kafka-\w+\.sh|connect-mirror-maker\.sh) `, "needs another project's tool"},
	{`^(bin/)?etcd(utl)? |etcdctl (--endpoints \S+ )?(user|role|auth|member|endpoint|compact|defrag|alarm|snapshot|lease|del /what)`, "administers etcd itself"},
	{`^(export|unset) `, "points the reader's shell at a cluster"},
	{`^for `, "starts or restarts servers in a loop"},
	{`etcdctl (watch|elect) `, "never ends"},
	{`raftsman (dev|gateway)\b`, "listens on fixed ports; the scripts start both on their own ports"},
	{`raftsman torture --`, "injects random faults for minutes"},
	{`--s3-endpoint`, "needs an S3 server"},
	{`raftsman kubernetes `, "needs a Kubernetes API server"},
	{`--source-profile `, "needs logins to two secured clusters"},
}

// rewrites fit the other examples to the test's cluster. They apply in order.
var rewrites = []struct{ pattern, replacement string }{
	// Addresses and files become the cluster's own.
	{`bin/raftsman`, "raftsman"},
	{`(mirror create .*--from) \S+`, "$1 {source}"},
	{`--source-http \S+`, "--source-http {source-http}"},
	{`"from":\[[^]]*\]`, `"from":["{source}"]`},
	{`--schema-registry \S+`, "--schema-registry http://{registry}"},
	{`--value-schema \S+`, "$0 --schema-registry http://{registry}"},
	{`--nodes \$RAFTSMAN_HTTP`, "--nodes {http1},{http2},{http3}"},
	{`--seeds \S+`, "--seeds {http1},{http2},{http3}"},
	{`~/admin/profile`, "client/profile"},
	{`(restore-security .*--data-dir) \S+`, "$1 restored"},
	{`[\w.]+:(808\d|28181)\b`, "{http1}"},
	{`[\w.]+:9[01]9\d\b`, "{kafka1}"},
	{`[\w.]+:2379\b`, "{etcd}"},
	{`[\w.]+:7070\b`, "{peer1}"},
	{`/var/lib/raftsman/partitions/\S+`, "$$(ls node3/partitions/*/{,*/}log/*.log | sed -n 1p)"},
	{`/var/lib/raftsman/wal/\S+`, "$$(ls node3/wal/*.wal | sed -n 1p)"},
	{`/var/lib/raftsman(-3)?`, "node3"},
	{`/var/backups/(raftsman|encrypted)|s3://backups/raftsman`, "backups"},
	{`config check`, "$0 --data-dir checked"},
	{`(completion \w+ >) .*`, "$1 completions"},
	{`/var/log/raftsman.log`, "node1.log"},
	{`/(etc|usr)/\S*/`, ""},
	{`debug bundle`, "$0 --config raftsman.yaml"},
	{` && systemctl restart raftsman| …`, ""},
	// serve would not end. config print takes and checks the same settings.
	{`raftsman serve (.*)`, "raftsman config print $1 -o json"},
	// Commands that would run for long end early, and short timeouts become long.
	{` --(watch|follow)\b`, ""},
	{`(cluster health) --(wait|timeout) \S+`, "$1"},
	{`consume orders --group orders-billing$`, "$0 --max 1"},
	{`(bench (produce|failover)) orders`, "$1"},
	{`bench produce.*`, "$0 --records 10"},
	{`--(fill|records) \d{4,}`, "--$1 10"},
	{`bench failover.*`, "$0 --duration 300ms"},
	{`--rate 10$`, "--rate 10000"},
	{`produce copy`, "$0 --timeout 1h"}, // 0.1.0 counts it from each record's timestamp
	{`healthcheck`, "$0 --timeout 1m"},
	{`(Fetch .*\{"topic":"orders")`, `$1,"maxWait":"20s"`},
	// All records of orders go to one partition, so that they are read in one order.
	{`produce orders`, "$0 --partition 0"},
	{`(Produce .*"topic":"orders"),"records"`, `$1,"partition":0,"records"`},
	// Operations that were created at the same time have no fixed order.
	{`/ListOperations .*`, "$0 | jq '.operations |= sort_by(.kind, .node, .state, .topic, .partition, .force, .id)'"},
	// Examples that create, grow or delete an object get one of their own.
	{`(topic create |CreateTopic .*"name":")orders`, "${1}orders{n}"},
	{`raftsman topic (delete|alter|set) orders($| --partitions)`, "raftsman topic create orders{n} && raftsman topic $1 orders{n}$2"},
	{`(etcdctl put \S+/topics/)orders`, "${1}by-etcdctl"},
	{`raftsman group delete \S+`, "raftsman group reset unused --to start --topic orders --execute && raftsman group delete unused"},
	{`(backup restore backups)( --id|$)`, "$1 orders --rename orders=orders{n} --no-groups$2"},
	{`--dir \./billing`, "$0-certificate"},
	{`(create-secret \S+)`, "$1{n}"},
	{`raftsman group delete-offsets \S+`, "raftsman group reset unused{n} --to start --topic orders --execute && raftsman group delete-offsets unused{n}"},
	// All mirrors are one. Its status is compared where a script has waited for it to settle.
	{`(mirror \w+ |credentials[ ":]+)(kafka|east|west|primary)\b`, "${1}old"},
	{`mirror status.* -o json`, "$0 | jq .name"},
	// IDs and times become ones that exist, and that do not depend on today's date.
	{`--id \d{8}T\S+`, `--id "$$(newest_backup)"`},
	{`20\d\d-11-21T`, "2020-11-21T"},
	{`shard merge 4 19`, "shard merge $$(mergeable_shards)"},
	{`(shard \w+) 4`, "$1 $$(first_shard)"},
	{`shard (move|transfer) .*`, "$0 --id shard-$1"},
	{`1,4,5|1,2,4`, "3,1,2"},
}

// withExamples replaces each line "@examples PATTERN" with the release's examples that
// match, and "@examples except PATTERN" with all others. Each example runs once.
func withExamples(t *testing.T, release *version, script []step) (steps []step) {
	var examples []string
	for _, s := range script {
		pattern, ok := strings.CutPrefix(s.line, "@examples ")
		if !ok {
			steps = append(steps, s)
			continue
		}
		if examples == nil {
			examples = runnableExamples(t, release)
		}
		pattern, except := strings.CutPrefix(pattern, "except ")
		selector := regexp.MustCompile(pattern)
		examples = slices.DeleteFunc(examples, func(line string) bool {
			selected := selector.MatchString(line) != except
			if selected {
				steps = append(steps, step{line: line, example: true})
			}
			return selected
		})
	}
	return steps
}

func runnableExamples(t *testing.T, release *version) (runnable []string) {
	examples := release.examples(t)
	for _, rule := range skipped {
		before := len(examples)
		examples = slices.DeleteFunc(examples, regexp.MustCompile(rule.pattern).MatchString)
		if *transcript {
			t.Logf("%d examples skipped: %s", before-len(examples), rule.reason)
		}
	}
	for _, rule := range rewrites {
		pattern := regexp.MustCompile(rule.pattern)
		for i := range examples {
			examples[i] = pattern.ReplaceAllString(examples[i], rule.replacement)
		}
	}
	seen := make(map[string]bool)
	for _, line := range examples {
		if part := Unconfined(line); part != "" {
			t.Fatalf("%q could reach beyond the test's cluster and directory; add a rule to rules_test.go for: %s", part, line)
		}
		if !seen[line] {
			seen[line] = true
			runnable = append(runnable, strings.ReplaceAll(line, "{n}", "-"+strconv.Itoa(len(runnable))))
		}
	}
	requireAtLeast(t, release, 150, len(runnable), "examples that can run")
	return runnable
}

// examples returns those of the help, followed by those of the README and the manual.
func (v *version) examples(t *testing.T) (all []string) {
	for _, c := range v.commands(t) {
		h, _ := v.help(c.path)
		all = append(all, h.Examples...)
	}
	source := os.DirFS(v.dir)
	for _, root := range []string{"README.md", "docs"} {
		err := fs.WalkDir(source, root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".md") || entry.Name() == "cli.md" { // generated from the help
				return err
			}
			page, err := fs.ReadFile(source, path)
			all = append(all, ManualExamples(string(page))...)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

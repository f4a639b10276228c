package differential

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

const (
	recordedFile    = "testdata/kafka.txt"
	differencesFile = "testdata/differences.txt"
	manualFile      = "../../docs/reference/kafka.md"
	detailsFile     = "../../internal/kafka/differences.go"
)

// exclusive names the scenario that runs alone, before the others.
const exclusive = "share-capacity"

// scenarios run at the same time, each with names of its own.
var scenarios = func() map[string]func(*session) {
	all := map[string]func(*session){
		"produce": produceCases, "idempotence": idempotenceCases, "compression": compressionCases,
		"fetch": fetchCases, "sessions": fetchSessionCases, "offsets": listOffsetsCases, "truncation": deleteRecordsCases,
		"metadata": metadataCases, "create": createTopicsCases, "grow": createPartitionsCases, "delete": deleteTopicsCases,
		"values": configValueCases, "configs": configCases, "brokers": brokerConfigCases,
		"cluster": clusterCases, "replicas": replicaCases, "unsupported": unsupportedCases, "absent": absentCases, "routing": routingCases,
		"acls": aclCases, "quotas": quotaCases, "users": userCases, "tokens": tokenCases,
		"commits": commitCases, "classic": classicGroupCases, "rebalance": rebalanceCases, "static": staticMemberCases,
		"consumers": consumerGroupCases, "heartbeats": heartbeatErrorCases, "instances": staticConsumerCases, "migration": migrationCases, "group-configs": groupConfigCases,
		"init": initCases, "txn-lists": transactionListCases, "txn-errors": transactionErrorCases, "txn-admin": transactionAdminCases, "markers": markerCases,
		"share-members": shareMemberCases, "share-types": groupTypeCases, "share-offsets": shareOffsetCases, "share-configs": shareConfigCases,
		"share-sessions": shareSessionCases, "share-acquire": acquisitionCases, "share-acks": acknowledgementCases, "share-locks": renewalCases,
		"share-limit": redeliveryCases, "share-window": windowCases, "share-isolation": shareIsolationCases, "share-start": shareStartCases, "share-letters": deadLetterCases,
		exclusive: shareCapacityCases,
	}
	for _, p := range protocols {
		all[p.name+"-reads"], all[p.name+"-offsets"] = p.readCases, p.offsetCases
		for name, reach := range transactionStates {
			all[p.name+"-"+name] = func(s *session) { p.stateCases(s, reach) }
		}
	}
	return all
}()

// run returns the results of the scenarios that -run selects.
func run(t *testing.T, to target) map[string][]result {
	// The coordinators' topics exist from here on.
	first := newSession(t, to, "first")
	first.must("FindCoordinator 3 {CoordinatorKey: @g}")
	first.must("FindCoordinator 3 {CoordinatorKey: @x, CoordinatorType: 1}")

	var mu sync.Mutex
	all := make(map[string][]result)
	t.Run("scenario", func(t *testing.T) {
		for name, scenario := range scenarios {
			t.Run(name, func(t *testing.T) {
				if name != exclusive {
					t.Parallel()
				}
				s := newSession(t, to, name)
				defer func() {
					mu.Lock()
					defer mu.Unlock()
					all[name] = s.results
				}()
				scenario(s)
			})
		}
	})
	return all
}

// byCase indexes results by "SCENARIO: CASE".
func byCase(t *testing.T, results map[string][]result) map[string]string {
	all := make(map[string]string)
	for scenario, list := range results {
		for _, r := range list {
			name := scenario + ": " + r.name
			if _, twice := all[name]; twice {
				t.Errorf("two cases are named %s", name)
			}
			all[name] = r.response
		}
	}
	return all
}

const arrow = " => "

// readSections reads a file of "# HEADING" lines, each followed by "CASE => RESPONSE" lines.
func readSections(t *testing.T, file string) map[string][]result {
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	sections, heading := make(map[string][]result), ""
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSuffix(line, "\n")
		if text, ok := strings.CutPrefix(line, "# "); ok {
			heading = text
		} else if name, response, ok := strings.Cut(line, arrow); ok {
			sections[heading] = append(sections[heading], result{name, response})
		} else if line != "" {
			t.Fatalf("%s: %q is neither a heading nor a case", file, line)
		}
	}
	return sections
}

// listedDifferences returns raftsman's responses in the cases where the manual says that it differs.
func listedDifferences(t *testing.T) map[string]string {
	var words string
	for _, file := range []string{manualFile, detailsFile} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		words += strings.Join(strings.Fields(strings.ReplaceAll(string(text), "\n//", " ")), " ")
	}
	listed := make(map[string]string)
	for quote, cases := range readSections(t, differencesFile) {
		if quote == "" || !strings.Contains(words, quote) {
			t.Errorf("neither %s nor %s says %q", manualFile, detailsFile, quote)
		}
		for _, c := range cases {
			listed[c.name] = c.response
		}
	}
	return listed
}

func startRaftsman(t *testing.T) target {
	c := testcluster.Start(t, 1, func(cfg *node.Config) {
		cfg.AutoCreateTopics, cfg.Groups.TopicPartitions = false, 2
		cfg.Security = node.Security{Enabled: true, Bootstrap: true, AllowPlaintext: true, SuperUsers: []string{"User:ANONYMOUS"}}
	})
	to := target{addr: c.Brokers()[0], loginAddr: c.Brokers()[0]}
	newSession(t, to, "start").must(alterConfigs("1", brokerResource, "'1'", configs(shareLimits...)))
	return to
}

// TestRaftsman compares raftsman's responses with those that Kafka gave.
func TestRaftsman(t *testing.T) {
	t.Parallel()
	to := startRaftsman(t)
	results := run(t, to)
	ours, kafkas, listed := byCase(t, results), byCase(t, readSections(t, recordedFile)), listedDifferences(t)
	for _, name := range slices.Sorted(maps.Keys(ours)) {
		got := ours[name]
		want, recorded := kafkas[name]
		switch known, differs := listed[name]; {
		case !recorded:
			t.Errorf("%s is not recorded: run make test-differential UPDATE=1", name)
		case got == want && differs:
			t.Errorf("%s no longer differs: remove it from %s and from the manual", name, differencesFile)
		case got != want && got != known:
			t.Errorf("%s\n   Kafka: %s\nraftsman: %s", name, want, got)
		}
	}
	if len(results) < len(scenarios) {
		return
	}
	for _, names := range []map[string]string{kafkas, listed} {
		for name := range names {
			if _, ok := ours[name]; !ok {
				t.Errorf("testdata has a case that did not run: %s", name)
			}
		}
	}
	checkCoverage(newSession(t, to, "coverage"), results)
	t.Logf("%d cases, of which %d differ", len(ours), len(listed))
}

// checkCoverage wants a case for the oldest and the newest version of every advertised API.
func checkCoverage(s *session, results map[string][]result) {
	covered := make(map[string]bool)
	for _, list := range results {
		for _, r := range list {
			request, _, _ := strings.Cut(r.name, ",")
			covered[request] = true
		}
	}
	for _, api := range s.must("ApiVersions 0 {}").(*kmsg.ApiVersionsResponse).ApiKeys {
		for _, version := range []int16{api.MinVersion, api.MaxVersion} {
			if request := fmt.Sprint(kmsg.NameForKey(api.ApiKey), " ", version); !covered[request] {
				s.Errorf("%s is advertised, and has no case", request)
			}
		}
	}
}

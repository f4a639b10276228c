package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/inventory"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

// oddPrimary is applied to the primary.
const oddPrimary = `
cluster: {config: {auto.create.topics.enable: false, log.retention.ms: 30d, min.insync.replicas: 1, num.partitions: 5}}
topics:
  - {name: __connect-offsets, partitions: 2, config: {cleanup.policy: compact}}
  - {name: "-", partitions: 1, config: {min.insync.replicas: 1, flush.ms: 7, deletion.protection.enable: true}}
  - {name: orders.v1, partitions: 3, config: {retention.ms: -1, max.message.bytes: 2000000, message.timestamp.type: LogAppendTime}}
  - {name: scratch, partitions: 1}
groups:
  - {name: billing, config: {consumer.session.timeout.ms: 50s}}
  - {name: workers, config: {share.delivery.count.limit: 3}}
users: [{name: alice}]
acls:
  - {allow: "User:alice", topic: __connect, prefixed: true, operation: read}
  - {allow: "User:alice", group: billing, operation: read}
  - {allow: "User:bob", topic: scratch, operation: write}
  - {allow: "User:ops", cluster: true, operation: describe}
  - {deny: "User:eve", host: 10.0.0.1, topic: "*", operation: all}
quotas:
  - {user: alice, client-id: etl, producer-byte-rate: 1MiB}
  - {ip: 10.0.0.1, connection-creation-rate: 5}
`

// A standby has the two clusters of a test, which enforce ACLs and need no login.
type standby struct {
	t          *testing.T
	east, west *kgo.Client
	atEast     string
	said       strings.Builder
}

func startStandby(t *testing.T) *standby {
	clitest.ClearEnv(t)
	secure := func(cfg *node.Config) {
		cfg.DrainTimeout = -1
		cfg.Security = node.Security{Enabled: true, Bootstrap: true, AllowPlaintext: true, SuperUsers: []string{"User:ANONYMOUS"}}
	}
	east := testcluster.Start(t, 1, secure)
	west := testcluster.Start(t, 1, secure)
	t.Setenv("RAFTSMAN_HTTP", west.Member(1).Node.HTTPAddr())
	s := &standby{t: t, east: east.Client(), west: west.Client(), atEast: east.Member(1).Node.HTTPAddr()}
	expectLine(t, 0, oddPrimary, "apply -f - --http "+s.atEast)
	for _, topic := range []string{"__connect-offsets", "-", "orders.v1", "scratch"} {
		expect.NoError(t, s.east.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("k")}).FirstErr())
	}
	for group, topic := range map[string]string{"billing": "__connect-offsets", "odd group/ü": "orders.v1", "scratcher": "scratch"} {
		expect.NoError(t, kadm.NewClient(s.east).CommitAllOffsets(t.Context(), group, kadm.OffsetsList{{Topic: topic, LeaderEpoch: -1, Metadata: "m"}}.Offsets()))
	}
	start := kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "-", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}}},
	}}
	_, err := start.RequestWith(t.Context(), s.east)
	expect.NoError(t, err)
	s.run("mirror create east --acls --exclude scratch --from " + east.Member(1).Node.KafkaAddr())
	return s
}

// run keeps what a command says.
func (s *standby) run(line string) {
	s.t.Helper()
	out, errs, code := typed(s.t.Context(), line)
	if code != 0 {
		s.t.Fatalf("%s: exit code %d\n%s%s", line, code, out, errs)
	}
	s.said.WriteString(out + errs)
}

// differences leaves out which machine a node is.
func (s *standby) differences() []inventory.Difference {
	s.t.Helper()
	east, errEast := inventory.Take(s.t.Context(), s.east)
	west, errWest := inventory.Take(s.t.Context(), s.west)
	expect.NoError(s.t, errors.Join(errEast, errWest))
	return slices.DeleteFunc(inventory.Diff(east, west), func(d inventory.Difference) bool {
		return d.Kind == "broker-config" && (strings.HasSuffix(d.Detail, "listeners") || strings.HasPrefix(d.Detail, "log.dir"))
	})
}

func TestStandbyNamesEachDifference(t *testing.T) {
	for _, takeOver := range []string{"mirror promote east --force", "mirror switch east --source-http {east}"} {
		t.Run(strings.Fields(takeOver)[1], func(t *testing.T) {
			s := startStandby(t)
			awaitLine(t, "mirror status east", "failover loses what is left out (1 topic,")
			s.said.Reset() // the last command alone must name everything
			s.run(strings.Replace(takeOver, "{east}", s.atEast, 1))
			var named []string
			for line := range strings.Lines(s.said.String()) {
				if strings.HasPrefix(line, "left out") {
					named = append(named, line)
				}
			}
			differences := s.differences()
			for _, d := range differences {
				if !d.NamedIn(strings.Join(named, "")) && !ofLeftOutTopic(d) {
					t.Errorf("no command named %s", d)
				}
			}
			if t.Failed() || len(differences) == 0 || strings.Contains(fmt.Sprint(differences), "__connect") {
				t.Errorf("the differences are %q, and the command said:\n%s", differences, &s.said)
			}
		})
	}
}

// ofLeftOutTopic reports whether a difference is a setting of a topic that the standby lacks altogether.
func ofLeftOutTopic(d inventory.Difference) bool {
	return d.Kind == "topic-config" && d.Subject == "scratch"
}

func TestFailoverLosesNothingOnlyIfTheClustersAreEqual(t *testing.T) {
	s := startStandby(t)
	s.run("mirror set east --exclude=")
	awaitLine(t, "mirror status east", "topics 4, matching")
	expectLine(t, 0, expectLine(t, 0, "", "export --http "+s.atEast), "apply -f -")
	awaitLine(t, "mirror status east", "failover loses nothing")
	if all := s.differences(); len(all) > 0 {
		t.Errorf("the differences are %q", all)
	}

	s.run("quota set --user carol --producer-byte-rate 1MiB --http " + s.atEast)
	awaitLine(t, "mirror status east", "failover loses what is left out (1 quota)")
}

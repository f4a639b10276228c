package clients

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/inventory"
)

// oddKafka continues kafkaSettings.
const oddKafka = `
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
allow.everyone.if.no.acl.found=true
super.users=User:ANONYMOUS
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=1
auto.create.topics.enable=false
log.retention.hours=720
message.max.bytes=3000000
num.network.threads=2
`

// TestMirrorNamesEachDifference moves an odd Kafka by the manual, and then compares all that both clusters describe.
func TestMirrorNamesEachDifference(t *testing.T) {
	onlyWithAll(t)
	kafka := startBrokers(t, oddKafka)
	addOddTopics(kafka)
	addOddGroups(kafka)
	addOddAccess(kafka)
	to := startSecured(t, "--oauth-groups-claim", "groups") // apply refuses the ACL for a group otherwise
	m := &mover{to: to, manual: readPage(t, "operations/migration.md", "kafka-1:9092", kafka.Kafka[0])}
	source := takeInventory(t, kafka.cl)
	empty := takeInventory(t, m.to.cl)

	m.to.writeFile("admin.properties", "security.protocol=PLAINTEXT\n")
	m.follow("raftsman profile import kafka admin.properties --brokers kafka-1:9092")
	m.follow("raftsman export --profile kafka >cluster.yaml")
	m.deleteSection("topics")
	m.refused("raftsman apply -f cluster.yaml", "allow.everyone.if.no.acl.found", "super.users")
	m.deleteSection("open-access")
	m.follow("raftsman apply -f cluster.yaml")
	m.follow("raftsman mirror create kafka --from kafka-1:9092 --dry-run")
	m.follow("raftsman mirror create kafka --from kafka-1:9092")
	eventually(t, "the copy", func() error {
		out, err := m.run("raftsman mirror status kafka")
		complete := regexp.MustCompile(`failover loses +the access of clients without ACLs, what is left out`).MatchString(out)
		return errors.Join(err, equal("the completeness of "+out, complete, true))
	})
	m.follow("raftsman mirror status kafka")
	m.refused("raftsman mirror promote kafka", "no ACL here lets clients use topic __connect-offsets")
	m.to.command("", "acl", "create", "--allow", "User:legacy", "--topic", "*", "--group", "*", "--operation", "all")
	eventually(t, "the promotion", func() error {
		_, err := m.run("raftsman mirror promote kafka")
		return err
	})

	target := takeInventory(t, m.to.cl)
	for _, d := range inventory.Diff(source, target) {
		_, wasHere := empty[d.Fact]
		unchosen := d.Source == nil || d.Source.Default
		switch {
		case unchosen && wasHere && empty[d.Fact] == target[d.Fact]: // the target's own
		case d.Subject == "User:legacy", d.BetweenDefaults():
		case d.Kind == "topic" && d.Detail == "replicas" && strings.Contains(m.said, "at replication factor "+d.Copy.Text):
		case d.Kind == "topic", d.Kind == "partition", strings.HasSuffix(d.Kind, "offset"), d.Kind == "acl":
			t.Errorf("not copied: %s", d)
		case !d.NamedIn(m.said):
			t.Errorf("no command named %s", d)
		}
	}
}

func takeInventory(t *testing.T, client *kgo.Client) (all inventory.Inventory) {
	t.Helper()
	eventually(t, "an inventory", func() (err error) {
		all, err = inventory.Take(t.Context(), client)
		return err
	})
	return all
}

// A mover is the administrator of a secured cluster, who follows the manual.
type mover struct {
	to     secured
	manual page
	said   string // by the commands that it has followed
}

func (m *mover) run(line string) (string, error) {
	cmd := exec.CommandContext(m.to.t.Context(), "sh", "-c", "exec "+m.manual.addresses.Replace(line))
	cmd.Dir = m.to.Dir
	cmd.Env = []string{"PATH=" + filepath.Dir(harness.Binary(m.to.t, "raftsman")), "HOME=" + m.to.Dir}
	if !strings.Contains(line, "profile") {
		cmd.Env = append(cmd.Env, "RAFTSMAN_PROFILE_FILE="+filepath.Join(m.to.Dir, "client", "profile.yaml"))
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return string(out), err
}

func (m *mover) follow(line string) {
	t := m.to.t
	t.Helper()
	if !strings.Contains(m.manual.text, "$ "+line+"\n") {
		t.Fatalf("%s lacks the command %s", m.manual.name, line)
	}
	out, err := m.run(line)
	check(t, err)
	t.Logf("$ %s\n%s", line, out)
	m.said += out
}

func (m *mover) refused(line string, reasons ...string) {
	t := m.to.t
	t.Helper()
	out, err := m.run(line)
	t.Logf("$ %s\n%s", line, out)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 3 {
		t.Fatalf("%s: %v, want exit code 3", line, err)
	}
	for _, reason := range reasons {
		check(t, equal("the presence of "+reason, strings.Contains(out, reason), true))
	}
}

func (m *mover) deleteSection(name string) {
	text, err := os.ReadFile(filepath.Join(m.to.Dir, "cluster.yaml"))
	check(m.to.t, err)
	section := regexp.MustCompile(`(?m)^` + name + `:\n([ -].*\n)+`)
	m.to.writeFile("cluster.yaml", section.ReplaceAllString(string(text), ""))
}

func addOddTopics(c *cluster) {
	c.newTopic("__connect-offsets", 2, "cleanup.policy=compact", "min.compaction.lag.ms=60000")
	c.newTopic("_schemas", 1, "cleanup.policy=compact")
	c.newTopic("orders.v1", 3, "retention.ms=-1", "unclean.leader.election.enable=true", "flush.ms=7", "compression.gzip.level=3")
	c.newTopic("007", 1, "message.timestamp.type=LogAppendTime", "preallocate=true", "leader.replication.throttled.replicas=*")
	for _, topic := range []string{"__connect-offsets", "orders.v1", "007"} {
		c.produce(topic, 0, 5)
	}
	trimmed, err := c.adm.DeleteRecords(c.t.Context(), kadm.OffsetsList{{Topic: "007", At: 2}}.Offsets())
	check(c.t, err, trimmed.Error())
	c.configure(kmsg.ConfigResourceTypeBroker, "", "max.connections", "100")
	c.configure(kmsg.ConfigResourceTypeBroker, "1", "num.io.threads", "6")
	c.configure(kmsg.ConfigResourceTypeClientMetrics, "all-metrics", "interval.ms", "60000")
}

func (c *cluster) configure(kind kmsg.ConfigResourceType, resource, name, value string) {
	c.t.Helper()
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	resp, err := req.RequestWith(c.t.Context(), c.cl)
	check(c.t, err)
	check(c.t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

func addOddGroups(c *cluster) {
	ctx := c.t.Context()
	for group, topic := range map[string]string{"billing": "orders.v1", "odd group/ü": "__connect-offsets"} {
		eventually(c.t, group, func() error {
			return c.adm.CommitAllOffsets(ctx, group, kadm.OffsetsList{{Topic: topic, At: 3, LeaderEpoch: -1, Metadata: "m"}}.Offsets())
		})
	}
	c.configure(kmsg.ConfigResourceTypeGroupConfig, "billing", "consumer.session.timeout.ms", "50000")
	c.configure(kmsg.ConfigResourceTypeGroupConfig, "workers", "share.record.lock.duration.ms", "20000")
	c.configure(kmsg.ConfigResourceTypeGroupConfig, "counter", "streams.num.standby.replicas", "1")
	eventually(c.t, "a share group", func() error {
		req := kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "007", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 4}}},
		}}
		resp, err := req.RequestWith(ctx, c.cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	for _, epoch := range []int32{0, -1} { // a member of a streams group joins and leaves
		req := kmsg.StreamsGroupHeartbeatRequest{Group: "counter", MemberID: "member", MemberEpoch: epoch, RebalanceTimeoutMillis: 1000}
		if epoch == 0 {
			req.ProcessID = new("process")
			req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
			req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{"orders.v1"}},
			}}
		}
		resp, err := req.RequestWith(ctx, c.cl.SeedBrokers()[0])
		check(c.t, err)
		check(c.t, kerr.ErrorForCode(resp.ErrorCode))
	}
	eventually(c.t, "a transactional id", func() error {
		resp, err := (&kmsg.InitProducerIDRequest{TransactionalID: new("payer"), TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1}).RequestWith(ctx, c.cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

func addOddAccess(c *cluster) {
	ctx := c.t.Context()
	acl := func(kind kmsg.ACLResourceType, name, principal string, op kmsg.ACLOperation) kmsg.CreateACLsRequestCreation {
		return kmsg.CreateACLsRequestCreation{
			ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: principal, Host: "*", Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
	}
	deny := acl(kmsg.ACLResourceTypeTopic, "orders", "User:CN=eve,O=x y", kmsg.ACLOperationAll)
	deny.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
	deny.PermissionType = kmsg.ACLPermissionTypeDeny
	deny.Host = "10.0.0.1"
	acls := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{
		deny,
		acl(kmsg.ACLResourceTypeTopic, "orders.v1", "User:alice", kmsg.ACLOperationRead),
		acl(kmsg.ACLResourceTypeGroup, "odd group/ü", "Group:ops", kmsg.ACLOperationRead),
		acl(kmsg.ACLResourceTypeTransactionalId, "payer", "User:alice", kmsg.ACLOperationWrite),
		acl(kmsg.ACLResourceTypeCluster, "kafka-cluster", "User:alice", kmsg.ACLOperationIdempotentWrite),
		acl(kmsg.ACLResourceTypeUser, "User:bob", "User:alice", kmsg.ACLOperationCreateTokens),
	}}
	created, err := acls.RequestWith(ctx, c.cl)
	check(c.t, err)
	for _, r := range created.Results {
		check(c.t, kerr.ErrorForCode(r.ErrorCode))
	}
	users, err := c.adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
	check(c.t, err, users.Error())
	quota := func(key string, value float64, entity ...kadm.ClientQuotaEntityComponent) kadm.AlterClientQuotaEntry {
		return kadm.AlterClientQuotaEntry{Entity: entity, Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: value}}}
	}
	altered, err := c.adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{
		quota("request_percentage", 12.5, kadm.ClientQuotaEntityComponent{Type: "user", Name: new("alice")}, kadm.ClientQuotaEntityComponent{Type: "client-id"}),
		quota("producer_byte_rate", 1e9, kadm.ClientQuotaEntityComponent{Type: "client-id", Name: new("etl/1 a")}),
		quota("connection_creation_rate", 5, kadm.ClientQuotaEntityComponent{Type: "ip", Name: new("10.0.0.1")}),
	})
	check(c.t, err)
	for _, a := range altered {
		check(c.t, a.Err)
	}
	eventually(c.t, "the last quota", func() error {
		quotas, err := c.adm.DescribeClientQuotas(ctx, false, nil)
		return errors.Join(err, equal("the number of quotas", len(quotas), len(altered)))
	})
}

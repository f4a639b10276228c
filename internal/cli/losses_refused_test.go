package cli

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

// produceHistory writes three records that are 30 days old, and one of today.
func produceHistory(t *testing.T, topicAndFlags string) {
	t.Helper()
	old := fmt.Sprintf(`{"key":"k","value":"old","timestamp":%d}`+"\n", time.Now().AddDate(0, 0, -30).UnixMilli())
	expectLine(t, 0, strings.Repeat(old, 3)+`{"key":"k","value":"new"}`+"\n", "produce --format json "+topicAndFlags)
}

func expectPost(t *testing.T, c *testcluster.Cluster, path, body string, status int, says string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+c.Member(1).Node.HTTPAddr()+path, strings.NewReader(body))
	expect.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	expect.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != status || !strings.Contains(string(text), says) {
		t.Errorf("%s %s: %s, %s, %v; want %d and %q", path, body, resp.Status, text, err, status, says)
	}
}

// startQuick starts a cluster that commands then go to.
func startQuick(t *testing.T, nodes int) *testcluster.Cluster {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, nodes, func(cfg *node.Config) { cfg.DrainTimeout = -1 })
	t.Setenv("RAFTSMAN_HTTP", c.Member(1).Node.HTTPAddr())
	return c
}

const alterRPC, alterInConsole = "/raftsman.v1.TopicService/AlterTopicConfig", "/api/dashboard/alter-topic"

func TestLossNeedsAcceptance(t *testing.T) {
	c := startQuick(t, 3)
	expectLine(t, 0, "", "cluster config set log.retention.ms=-1")
	expectLine(t, 0, "", "topic create ledger -p 3 -c retention.ms=-1")
	expectLine(t, 0, "", "topic create heir empty -p 1")
	for partition := range 3 {
		produceHistory(t, fmt.Sprint("ledger --partition ", partition))
	}
	produceHistory(t, "heir")
	refused := func(stdin, line string, says ...string) {
		t.Helper()
		expectLine(t, 0, stdin, line+" --dry-run", append(says, "without --accept-loss")...)
		expectLine(t, exitcode.Refused, stdin, line, append(says, "give --accept-loss")...)
	}
	refused("", "topic config set ledger retention.ms=90", "topic ledger may lose records", "up to 12 of")
	refused("", "topic set ledger -c retention.ms=7d", "up to 9 of")
	refused("", "topic config set ledger retention.bytes=1", "up to 12 of")
	refused("", "topic config set ledger cleanup.policy=compact", "up to 12 of")
	refused("", "cluster config unset log.retention.ms", "topic heir may lose records", "up to 3 of")
	refused("", "cluster config set log.retention.ms=1d --node 2", "topic heir may lose records")
	refused("{cluster: {config: {}}, topics: [{name: new}]}", "apply -f -", "topic heir may lose records", "up to 3 of")
	refused("topics: [{name: new}, {name: ledger, config: {retention.ms: 1d}}]", "apply -f -", "up to 9 of")
	expectLine(t, exitcode.Refused, "topics: [{name: ledger, config: {retention.ms: 1d}}]", "apply -f - --yes", "nothing was changed")
	expectPost(t, c, alterRPC, `{"name":"ledger","set":{"retention.ms":"90"}}`, http.StatusBadRequest, "up to 12 of")
	expectPost(t, c, alterRPC, `{"name":"ledger","set":{"retention.ms":"90"},"validate_only":true}`, http.StatusBadRequest, "accept_loss")
	expectPost(t, c, alterInConsole, `{"topic":"ledger","config":{"retention.ms":"90"}}`, http.StatusBadRequest, "up to 12 of")
	expectPost(t, c, alterInConsole, `{"topic":"ledger","config":{"retention.ms":"90"},"dry_run":true}`, http.StatusOK, `"deletes":`)
	expect.That(strings.Contains(expectLine(t, 0, "", "topic list"), "new")).Is(t, false)
	expectLine(t, 0, "", "topic config get ledger retention.ms", "-1")

	// These delete nothing that exists.
	expectLine(t, 0, "", "topic config set empty retention.ms=90 retention.bytes=1")
	expectLine(t, 0, "", "topic config set ledger retention.ms=365d retention.bytes=1GiB")
	expectLine(t, 0, "{cluster: {config: {}}, topics: [{name: heir, config: {retention.ms: -1}}]}", "apply -f -", "made 2 changes")

	expectLine(t, 0, "", "topic config set ledger retention.ms=20d --accept-loss", "up to 9 of")
	expectLine(t, 0, "topics: [{name: ledger, config: {retention.ms: 19d}}]", "apply -f - --accept-loss", "made 1 change")
	expectPost(t, c, alterRPC, `{"name":"ledger","set":{"retention.ms":"864000000"},"accept_loss":true}`, http.StatusOK, "")
	expectPost(t, c, alterInConsole, `{"topic":"ledger","config":{"retention.ms":"9d"},"accept_loss":true}`, http.StatusOK, "")
	awaitLine(t, "topic config get ledger retention.ms", "9d")

	asInKafka, err := kadm.NewClient(c.Client()).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("90")}}, "ledger")
	expect.NoError(t, err, asInKafka[0].Err)
}

func TestShorterRetentionOfOffsets(t *testing.T) {
	startQuick(t, 1)
	expectLine(t, 0, "", "topic create orders -p 1")
	expectLine(t, 0, "", "group reset billing --topic orders --to end --execute")
	expectLine(t, 0, "", "cluster config set offsets.retention.minutes=1h")
	if !simtest.Active() {
		t.Skip("the commit has to become a minute old")
	}
	time.Sleep(time.Minute)
	expectLine(t, exitcode.Refused, "", "cluster config set offsets.retention.minutes=1", "groups may lose offsets")
}

func TestLossInTieredStorage(t *testing.T) {
	clitest.ClearEnv(t)
	store := t.TempDir()
	c := testcluster.Start(t, 1, func(cfg *node.Config) {
		cfg.DrainTimeout = -1
		cfg.TieredStorage = store
	})
	t.Setenv("RAFTSMAN_HTTP", c.Member(1).Node.HTTPAddr())
	const tiered = " -p 1 -c remote.storage.enable=true -c retention.ms=-1 -c local.retention.ms=1s -c segment.ms=1s"
	expectLine(t, 0, "", "topic create events idle"+tiered)
	expectLine(t, 0, "a\nb\nc\n", "produce events")
	awaitLine(t, "topic describe events -o json", `"local_start": 3`)
	const untier = " remote.storage.enable=false remote.log.delete.on.disable=true"
	expectLine(t, exitcode.Refused, "", "topic config set events"+untier, "up to 3 of")
	expectLine(t, exitcode.Refused, "", "topic config set events retention.ms=2s", "up to 3 of")
	expectLine(t, exitcode.Refused, "", "topic config set events retention.bytes=1", "up to 3 of")
	expectLine(t, 0, "", "topic config set events retention.ms=1d retention.bytes=1MiB")
	expectLine(t, 0, "", "topic config set idle"+untier)
}

func TestUncountedPartitionIsALoss(t *testing.T) {
	c := startQuick(t, 3)
	expectLine(t, 0, "", "topic create spread -p 3 -r 1")
	c.Stop(3)
	expectLine(t, exitcode.Refused, "", "topic config set spread retention.ms=1d", "no leader has counted the records of 1 of the partitions")
	expectLine(t, 0, "", "topic config set spread retention.ms=30d")
}

func TestRefusalHidesTopics(t *testing.T) {
	startSecured(t)
	t.Setenv("APP_PASSWORD", "secret")
	expectLine(t, 0, `
topics: [{name: payroll}]
users: [{name: app, password-env: APP_PASSWORD}]
acls: [{allow: "User:app", cluster: true, operation: [alter-configs, describe]}]`, "apply -f -")
	expectLine(t, 0, "a\n", "produce payroll")
	t.Setenv("RAFTSMAN_USER", "app")
	t.Setenv("RAFTSMAN_PASSWORD", "secret")
	for _, flag := range []string{"", " --dry-run -o json"} {
		out, errs, code := typed(t.Context(), "cluster config set log.retention.ms=90"+flag)
		expect.That(code == exitcode.Refused, strings.Contains(errs, "topics that you may not describe may lose records")).Is(t, flag == "", true)
		expect.That(strings.Contains(out+errs, "payroll"), strings.Contains(out+errs, "up to")).Is(t, false, false)
	}
}

func TestProtectedTopicKeepsItsRecords(t *testing.T) {
	c := startQuick(t, 1)
	expectLine(t, 0, "", "topic create ledger -p 1 -c retention.ms=-1 -c deletion.protection.enable=true")
	expectLine(t, 0, "", "topic create heir empty -p 1 -c deletion.protection.enable=true")
	expectLine(t, 0, "young\n", "produce ledger")
	expectLine(t, 0, "young\n", "produce heir")
	const protected = "a protected topic must keep its records"
	bothRefuse(t, "topic config set ledger retention.ms=30d --accept-loss", protected)
	bothRefuse(t, "topic config set ledger retention.ms=30d deletion.protection.enable=false --accept-loss", protected)
	bothRefuse(t, "cluster config set log.retention.ms=1d --accept-loss", "topic heir", protected)
	bothRefuse(t, "cluster config set log.cleanup.policy=compact --node 1 --accept-loss", protected)
	expectLine(t, exitcode.Refused, "topics: [{name: ledger, config: {}}]", "apply -f - --accept-loss", "nothing was changed", protected)
	expectLine(t, exitcode.Refused, "cluster: {config: {log.retention.ms: 1d}}", "apply -f - --dry-run", protected)
	expectPost(t, c, alterRPC, `{"name":"ledger","reset":["retention.ms"],"accept_loss":true}`, http.StatusBadRequest, protected)
	expectPost(t, c, alterInConsole, `{"topic":"ledger","config":{"retention.ms":null},"accept_loss":true}`, http.StatusBadRequest, protected)

	kafkaRefuses := func(results kadm.AlterConfigsResponses, err error) {
		t.Helper()
		expect.NoError(t, err)
		expect.That(results[0].Err, strings.Contains(results[0].ErrMessage, protected)).Is(t, kerr.PolicyViolation, true)
	}
	adm := kadm.NewClient(c.Client())
	kafkaRefuses(adm.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("2097152")}}, "ledger"))
	kafkaRefuses(adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.bytes", Value: new("1")}}, "ledger"))
	kafkaRefuses(adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("90")}}))
	expectLine(t, 0, "", "topic config get ledger retention.ms", "-1")

	expectLine(t, 0, "", "topic config set empty retention.ms=1h")
	expectLine(t, 0, "", "topic create unused -p 1 -c deletion.protection.enable=true")
	expectLine(t, 0, "", "topic config set ledger max.message.bytes=2MiB")
	const heirKeepsAWeek = "{cluster: {config: {log.retention.ms: 1d}}, topics: [{name: heir, config: {retention.ms: 7d, deletion.protection.enable: true}}]}"
	expectLine(t, 0, heirKeepsAWeek, "apply -f -", "made 2 changes")
	expectLine(t, 0, "", "topic config get unused retention.ms", "1d")
	expectLine(t, 0, "", "topic config set ledger deletion.protection.enable=false")
	kafkaRefuses(adm.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "deletion.protection.enable", Value: new("true")}}, "ledger"))
	expectLine(t, 0, "", "topic config set ledger retention.ms=30d")
}

func TestNodeRefusesAPromotionThatDeletes(t *testing.T) {
	east := startQuick(t, 1)
	expectLine(t, 0, "", "topic create ledger journal -p 1 -c retention.ms=-1")
	produceHistory(t, "ledger")
	produceHistory(t, "journal")
	west := startQuick(t, 1)
	expectLine(t, 0, "", "mirror create east --config retention.ms=7d --from "+east.Brokers()[0])
	awaitLine(t, "mirror status east", "8 offsets copied")
	awaitLine(t, "mirror status east -o json", `"records": 3`)

	const promote = "/mirrors/east/promote"
	expectPost(t, west, promote, `{}`, http.StatusConflict, "up to 6 of the records")
	expectPost(t, west, promote, `{"force":true,"topics":["ledger"]}`, http.StatusConflict, "up to 3 of the records")
	expectPost(t, west, "/mirrors/east/switch", `{"step":"prepare","switch":{"peer":"west"}}`, http.StatusConflict, "accept_loss")
	expectPost(t, west, "/mirrors/east/update", `{"config":{"cleanup.policy":"compact"}}`, http.StatusConflict, "up to 8 of the records")
	expectLine(t, exitcode.Refused, "", "mirror set east --config cleanup.policy=compact", "--accept-loss")
	expectLine(t, exitcode.Refused, "", "mirror promote east --force --yes", "up to 6 of the records", "--accept-loss")

	for _, promotion := range []string{`{}`, `{"force":true}`} {
		_, err := west.Etcd.Client(t).Put(t.Context(), "/raftsman/test/mirrors/east", `{"promote":`+promotion+`}`)
		expect.NoError(t, err)
		awaitLine(t, "mirror status east -o json", "give --accept-loss")
		expectLine(t, 0, "", "mirror resume east")
		awaitLine(t, "mirror status east", "is running")
	}

	expectLine(t, 0, "", "topic config set ledger deletion.protection.enable=true")
	expectPost(t, west, promote, `{"accept_loss":true}`, http.StatusConflict, "a protected topic must keep its records")
	expectPost(t, west, promote, `{"accept_loss":true,"topics":["journal"]}`, http.StatusOK, "promoting")
	expectLine(t, exitcode.Refused, "", "mirror set east --config retention.ms=90", "topic journal may lose records")
	awaitLine(t, "mirror promote east --topics journal", "1 topic promoted")
	expectLine(t, 0, "", "topic config set ledger deletion.protection.enable=false")
	expectLine(t, 0, "", "mirror promote east --force --yes --accept-loss", "2 topics promoted")
}

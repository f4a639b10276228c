package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestRestoreBelowTheLevelOfProtection(t *testing.T) {
	clitest.ClearEnv(t)
	quick, dir := func(cfg *node.Config) { cfg.DrainTimeout = -1 }, t.TempDir()
	t.Setenv("RAFTSMAN_HTTP", testcluster.Start(t, 1, quick).Member(1).Node.HTTPAddr())
	expectLine(t, 0, "", "topic create orders -p 1 -c deletion.protection.enable=true")
	expectLine(t, 0, "old\n", "produce orders")
	expectLine(t, 0, "", "backup create "+dir)

	older := testcluster.Start(t, 0, quick)
	for key, value := range map[string]string{"meta": `{"cluster_id":"00000000-0000-4000-8000-000000000001","epoch":1,"format":1}`, "level": `{"level":7}`} {
		_, err := older.Etcd.Client(t).Put(t.Context(), "/raftsman/test/"+key, value)
		expect.NoError(t, err)
	}
	older.Reserve(1)
	older.StartAll()
	t.Setenv("RAFTSMAN_HTTP", older.Member(1).Node.HTTPAddr())
	expectLine(t, 0, "", "backup restore "+dir, "restored without protection against deletion")
	expectLine(t, 0, "", "consume orders", "old")
}

// bothRefuse runs a command with and without --dry-run.
func bothRefuse(t *testing.T, line string, says ...string) {
	t.Helper()
	expectLine(t, exitcode.Refused, "", line+" --dry-run", says...)
	expectLine(t, exitcode.Refused, "", line, says...)
}

func TestDeletionProtection(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 3, func(cfg *node.Config) { cfg.DrainTimeout = -1 })
	t.Setenv("RAFTSMAN_HTTP", c.Member(1).Node.HTTPAddr())
	t.Setenv("RAFTSMAN_BROKERS", c.Member(1).Node.KafkaAddr())
	httpRefuses := func(path, body, says string) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+c.Member(2).Node.HTTPAddr()+path, strings.NewReader(body))
		expect.NoError(t, err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		expect.NoError(t, err)
		defer resp.Body.Close()
		if text, err := io.ReadAll(resp.Body); resp.StatusCode != http.StatusBadRequest || !strings.Contains(string(text), says) {
			t.Errorf("%s: %s, %s, %v; want 400 and %q", path, resp.Status, text, err, says)
		}
	}
	deletionRefused := func(remedy string, byVersion map[int16]*kerr.Error) {
		t.Helper()
		bothRefuse(t, "topic delete --yes orders", "raftsman "+remedy)
		httpRefuses("/raftsman.v1.TopicService/DeleteTopic", `{"name":"orders"}`, remedy)
		httpRefuses("/api/dashboard/delete-topic", `{"topic":"orders"}`, remedy)
		for version, want := range byVersion {
			versions := kversion.Stable()
			versions.SetMaxKeyVersion(kmsg.DeleteTopics.Int16(), version)
			resp, err := (&kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}}).RequestWith(t.Context(), c.Client(kgo.MaxVersions(versions)))
			expect.NoError(t, err)
			expect.That(resp.Topics[0].ErrorCode).Is(t, want.Code)
		}
	}

	const unprotect = "topic config set orders deletion.protection.enable=false"
	expectLine(t, 0, "", "topic create orders -p 3 --config deletion.protection.enable=true")
	expectLine(t, 0, "a\nb\nc\n", "produce orders --partition 0")
	deletionRefused(unprotect, map[int16]*kerr.Error{2: kerr.PolicyViolation, 5: kerr.PolicyViolation})
	bothRefuse(t, "topic trim --yes orders --before end", "POLICY_VIOLATION", unprotect)
	httpRefuses("/raftsman.v1.TopicService/DeleteRecords", `{"topic":"orders","before":{"0":"-1"}}`, unprotect)
	httpRefuses("/api/dashboard/empty-topic", `{"topic":"orders"}`, unprotect)
	expectLine(t, 0, "", unprotect)
	expectLine(t, 0, "", "topic trim orders --before end --dry-run", "0 0 3")
	expectLine(t, 0, "", "topic delete orders --dry-run", "would delete orders")
	expect.That(expectLine(t, 0, "", "consume orders")).Is(t, "a\nb\nc\n")

	const enable = "cluster config set delete.topic.enable=true"
	expectLine(t, 0, "", "cluster config set delete.topic.enable=false")
	expectLine(t, 0, "", enable+" --node 2")
	deletionRefused(enable, map[int16]*kerr.Error{2: kerr.InvalidRequest, 3: kerr.TopicDeletionDisabled})
	expectLine(t, exitcode.Refused, "", "cluster check", "temporary topic", enable)
	expectLine(t, exitcode.Refused, "", "bench produce", "temporary topic", "--keep")
	expect.That(strings.Contains(expectLine(t, 0, "", "topic list"), "raftsman-")).Is(t, false)
	expectLine(t, 0, "", "topic trim --yes orders --before 1 --partition 0", "0 0 1")
	expectLine(t, 0, "", enable)

	expectLine(t, 0, "", "cluster config set delete.topic.enable=false --node 2")
	const enableNode = "cluster config unset delete.topic.enable --node 2"
	httpRefuses("/raftsman.v1.TopicService/DeleteTopic", `{"name":"orders"}`, enableNode)
	expectLine(t, 0, "", enableNode)
	expectLine(t, 0, "", "topic delete --yes orders", "deleted orders")

	expectLine(t, 0, "", "topic create keyed -p 1 --config cleanup.policy=compact --config deletion.protection.enable=true")
	expectLine(t, 0, "a\n", "produce keyed --key k")
	bothRefuse(t, "topic trim --yes keyed --before end", "cleanup.policy must include delete")
	bothRefuse(t, "topic config set keyed cleanup.policy=delete", "a protected topic must keep its records")
	expectLine(t, 0, "", "topic config set keyed cleanup.policy=delete retention.ms=-1")
	expectLine(t, 0, "", "group reset readers --topic keyed --to end --execute")
	bothRefuse(t, "topic trim --yes __consumer_offsets --before end", "internal")
	bothRefuse(t, "topic delete --yes __consumer_offsets", "internal")
}

func TestPreviewsWarnOfMissingPermissions(t *testing.T) {
	denied := func(line, code string) {
		t.Helper()
		expectLine(t, 0, "", line+" --dry-run", "warning: you may not run the command itself", code)
		if strings.HasPrefix(line, "group ") {
			line += " --execute"
		}
		expectLine(t, exitcode.Refused, "", line, code)
	}
	startSecured(t)
	t.Setenv("APP_PASSWORD", "secret")
	expectLine(t, 0, `
topics: [{name: mine}, {name: seen}]
users: [{name: app, password-env: APP_PASSWORD}]
acls:
  - {allow: "User:app", topic: mine, operation: all}
  - {allow: "User:app", group: mine, operation: all}
  - {allow: "User:app", topic: seen, operation: describe}
  - {allow: "User:app", group: seen, operation: describe}`, "apply -f -")
	expectLine(t, 0, "a\n", "produce seen")
	t.Setenv("RAFTSMAN_USER", "app")
	t.Setenv("RAFTSMAN_PASSWORD", "secret")
	denied("topic delete --yes seen", "TOPIC_AUTHORIZATION_FAILED")
	denied("topic trim --yes seen --before end", "TOPIC_AUTHORIZATION_FAILED")
	for _, kind := range []string{"", " --share"} {
		denied("group reset mine --topic seen --to end"+kind, "TOPIC_AUTHORIZATION_FAILED")
		denied("group reset seen --topic mine --to end"+kind, "GROUP_AUTHORIZATION_FAILED")
		expectLine(t, 0, "", "group reset mine --topic mine --to end"+kind, "does not exist yet", "nothing was changed")
	}
	expectLine(t, 0, "", "topic delete mine --dry-run", "would delete mine")
}

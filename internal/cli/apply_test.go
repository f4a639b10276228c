package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestApplyAndExport(t *testing.T) {
	startSecured(t)
	data, err := os.ReadFile("../clusterfile/testdata/cluster.yaml")
	expect.NoError(t, err)
	document, empty := string(data), expectLine(t, 0, "", "export")
	exports := func(want string) {
		t.Helper()
		expect.That(expectLine(t, 0, "", "export", "left out the passwords of the users admin")).Is(t, want)
	}
	expectLine(t, 0, document, "apply -f - --dry-run", "create topic orders partitions: 2", "would make 11 changes")
	expectLine(t, exitcode.Refused, strings.Replace(document, "factor: 1", "factor: 3", 1), "apply -f -", "nothing was changed: line 6: topic 007")
	expectLine(t, exitcode.Refused, strings.Replace(document, "20s", "9s", 1), "apply -f -", "line 20: group no")
	exports(empty)
	expectLine(t, 0, document, "apply -f -", "made 11 changes", "user billing cannot log in")
	exports(document)
	expectLine(t, 0, document, "apply -f - --prune", "no changes")

	expectLine(t, exitcode.Refused, "topics: [{name: orders, partitions: 1}]", "apply -f -", "none can be removed")
	expectLine(t, 0, "topics: [{name: orders, partitions: 3, config: {}}]", "apply -f -", "retention.ms goes from forever to 10d", "partitions: 2 -> 3")
	expectLine(t, 0, "", "topic config get orders", "retention.ms 864000000 = 10d cluster", "cleanup.policy delete default")
	expectLine(t, 0, empty, "apply -f -", "keeps ACLs that are not in the file (4)", "made 1 change")
	expectLine(t, 0, empty, "apply -f - --prune --yes", "delete user billing")
	expectLine(t, 0, "", "topic delete 007 orders --dry-run", "would delete orders with 3 partitions")
	expectLine(t, 0, "", "topic delete --yes 007 orders", "deleted 007 deleted orders")
	exports(empty)
}

func TestAppliedPasswords(t *testing.T) {
	startSecured(t)
	const document = `
users: [{name: app, password-env: APP_PASSWORD}]
acls: [{allow: "User:app", topic: app-, prefixed: true, operation: all}, {allow: "User:app", cluster: true, operation: describe}]`
	for _, step := range [][2]string{{"one", "create user app"}, {"one", "no changes"}, {"two", "set user app password"}, {"two\r\n", "no changes"}} {
		t.Setenv("APP_PASSWORD", step[0])
		expectLine(t, 0, document, "apply -f -", step[1])
	}
	t.Setenv("APP_PASSWORD", "")
	expectLine(t, exitcode.Usage, document, "apply -f -", "line 2: password-env: the variable APP_PASSWORD is empty")

	t.Setenv("RAFTSMAN_USER", "app")
	t.Setenv("RAFTSMAN_PASSWORD", "one")
	expectLine(t, exitcode.Refused, "", "topic list", "SASL_AUTHENTICATION_FAILED")
	t.Setenv("RAFTSMAN_PASSWORD", "two")
	expectLine(t, exitcode.Refused, "topics: [{name: app-1}, {name: other}]", "apply -f -", "nothing was changed", "topic other")
	expectLine(t, exitcode.Refused, "topics: [{name: app-1}]\nusers: [{name: friend}]", "apply -f -", "nothing was changed", "permission to change users")
	expectLine(t, 0, "topics: [{name: app-1}]", "apply -f -", "create topic app-1")
}

func TestApplyWithoutSecurity(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 3, func(cfg *node.Config) { cfg.DrainTimeout = -1 })
	t.Setenv("RAFTSMAN_BROKERS", c.Member(1).Node.KafkaAddr())
	expectLine(t, exitcode.Refused, "topics: [{name: t}]\nacls: [{deny: 'User:*', topic: t, operation: all}]", "apply -f -", "line 2: the cluster runs without security")
	expectLine(t, 0, "cluster: {config: {default.replication.factor: 9}}", "apply -f -", "made 1 change")
	expectLine(t, 0, "cluster: {config: {}}\ntopics: [{name: t, replication-factor: 1}, {name: u}]", "apply -f -", "create topic u")
	expectLine(t, 0, "topics: [{name: t, replication-factor: 3}]", "apply -f -", "replication-factor: 1 -> 3")
	testwait.True(t, "three replicas", func() bool {
		return strings.Contains(expectLine(t, 0, "", "topic list t --json"), `"replication_factor": 3`)
	})
	expectLine(t, 0, expectLine(t, 0, "", "export", "replication-factor: 3"), "apply -f -", "no changes")
}

func TestApplyChangesATieredTopicWithItsDefaults(t *testing.T) {
	clitest.ClearEnv(t)
	store := t.TempDir()
	c := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.TieredStorage = store })
	t.Setenv("RAFTSMAN_BROKERS", c.Member(1).Node.KafkaAddr())
	const document = "cluster: {config: {log.retention.ms: %s}}\ntopics: [{name: t, config: {remote.storage.enable: true, local.retention.ms: %s}}]"
	expectLine(t, 0, fmt.Sprintf(document, "9d", "3d"), "apply -f -", "made 2 changes")
	expectLine(t, exitcode.Refused, fmt.Sprintf(document, "1d", "3d"), "apply -f -", "nothing was changed: line 1: the tiered topic t")
	expectLine(t, exitcode.Refused, fmt.Sprintf(document, "1d", "2d"), "apply -f -", "nothing was changed: line 2: topic t")
	expectLine(t, 0, fmt.Sprintf(document, "1d", "1h"), "apply -f -", "made 2 changes")
}

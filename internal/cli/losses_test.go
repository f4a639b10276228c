package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func awaitLine(t *testing.T, line, want string) {
	t.Helper()
	testwait.For(t, line, func() error {
		if out, errs, _ := typed(t.Context(), line); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			return fmt.Errorf("no %q in %s%s", want, out, errs)
		}
		return nil
	})
}

// startPair returns the primary and the flag that selects it. Other commands go to the standby.
func startPair(t *testing.T) (east *testcluster.Cluster, atEast string) {
	clitest.ClearEnv(t)
	quick := func(cfg *node.Config) { cfg.DrainTimeout = -1 }
	east = testcluster.Start(t, 1, quick)
	t.Setenv("RAFTSMAN_HTTP", testcluster.Start(t, 1, quick).Member(1).Node.HTTPAddr())
	return east, " --http " + east.Member(1).Node.HTTPAddr()
}

func TestConfigCommandsNameTheirLosses(t *testing.T) {
	startSecured(t)
	expectLine(t, 0, "", "topic create own -p 1 -c retention.ms=30d")
	expectLine(t, 0, "", "topic create a b -p 1")
	expectLine(t, 0, "", "cluster config set log.retention.ms=1d --dry-run", "2 topics (a, b) may lose records: retention.ms goes from 7d to 1d", "does not apply to topic own")
	expectLine(t, 0, "", "cluster config set offsets.retention.minutes=1h --node 1", "groups may lose offsets")
	expectLine(t, 0, "", "topic config unset own retention.ms --dry-run -o json", `"warnings": [ "topic own may lose records: retention.ms goes from 30d to 7d" ]`)
	expectLine(t, 0, "", "topic set a --config retention.bytes=1GiB", "topic a may lose records: retention.bytes goes from unlimited to 1GiB")
	expectLine(t, 0, "", "topic create dlq.q -p 1 -c errors.deadletterqueue.group.enable=true")
	expectLine(t, 0, "", "group config set q errors.deadletterqueue.topic.name=dlq.q")
	expectLine(t, 0, "", "group config unset q errors.deadletterqueue.topic.name", "group q may drop rejected")
	for _, harmless := range []string{"topic config set a retention.ms=forever", "cluster config set num.partitions=2", "group config set q share.retry.backoff.ms=1s"} {
		_, errs, code := typed(t.Context(), harmless)
		expect.That(errs, code).Is(t, "", 0)
	}
	expectLine(t, exitcode.Usage, "users: []", "apply -f - --prune-prefix a", "needs --prune")
}

func TestPromotionRefusesAnUnnamedLoss(t *testing.T) {
	east, atEast := startPair(t)
	expectLine(t, 0, "", "topic create orders idle -p 1"+atEast)
	expectLine(t, 0, "old\n", "produce orders"+atEast)
	expectLine(t, 0, "", "mirror create east --config retention.ms=1h --config retention.bytes=1GiB --from "+east.Brokers()[0])
	const remedy = "mirror set east --unset retention.ms"
	expectLine(t, exitcode.Refused, "", "mirror promote east", "topic orders may lose records: retention.ms goes from 7d to 1h", remedy, "--accept-loss")
	awaitLine(t, "mirror status", "is running")
	awaitLine(t, "mirror status", "failover loses what the settings here delete")
	expectLine(t, 0, "", "mirror promote east --topics idle", "topic idle may lose records")
	expectLine(t, 0, "", remedy)

	expectLine(t, 0, "", "group reset billing --topic orders --to end --execute"+atEast)
	expectLine(t, 0, "", "cluster config set offsets.retention.minutes=1h")
	awaitLine(t, "mirror status", "1 ready")
	expectLine(t, exitcode.Refused, "", "mirror promote east", "cluster config set offsets.retention.minutes=10080")
	expectLine(t, 0, "", "mirror promote east --accept-loss", "groups may lose offsets", "retention.bytes goes from unlimited to 1GiB")
}

func TestPromotionNamesAnEarlierCompaction(t *testing.T) {
	east, atEast := startPair(t)
	expectLine(t, 0, "", "topic create ledger -p 1 -c segment.ms=1000"+atEast)
	expectLine(t, 0, "", "cluster config set log.cleaner.backoff.ms=1000")
	expectLine(t, 0, "", "mirror create east --config cleanup.policy=compact --from "+east.Brokers()[0])
	expectLine(t, 0, "first\n", "produce ledger --key k"+atEast)
	testwait.For(t, "the compaction of the copy", func() error {
		expectLine(t, 0, "later\n", "produce ledger --key k"+atEast)
		if out, errs, _ := typed(t.Context(), "consume ledger"); !strings.HasPrefix(out, "later") {
			return fmt.Errorf("the copy has %s%s", out, errs)
		}
		return nil
	})
	expectLine(t, 0, "", "mirror set east --unset cleanup.policy")
	const named = "topic ledger may lack records that the source has, because of its earlier cleanup.policy"
	awaitLine(t, "mirror status east", named)
	expectLine(t, exitcode.Refused, "", "mirror promote east", named)
	expectLine(t, 0, "", "mirror promote east --accept-loss", named)
}

func TestSwitchNamesLossesAndConsumers(t *testing.T) {
	east, atEast := startPair(t)
	const file = "topics: [{name: orders, partitions: 1, config: {retention.ms: 30d, deletion.protection.enable: true}}]"
	expectLine(t, 0, file, "apply -f -"+atEast)
	expectLine(t, 0, "old\n", "produce orders"+atEast)
	expectLine(t, 0, "", "mirror create east --config retention.bytes=1 --from "+east.Brokers()[0])
	awaitLine(t, "topic config get orders deletion.protection.enable", "true")
	expectLine(t, 0, file, "apply -f -", "no changes")
	expectLine(t, 0, strings.NewReplacer("30d", "1d", "partitions: 1", "partitions: 2").Replace(file), "apply -f -", "keeps retention.ms=30d", "keeps 1 partitions", "no changes")
	expectLine(t, 0, "topics: [{name: new}]", "apply -f - --dry-run --skip-mirrored=false", "mirror east cannot copy", "create topic new")
	expectLine(t, 0, "topics: [{name: new}]", "apply -f -", "left to mirror east", "no changes")

	consumer := east.Client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	expect.NoError(t, consumer.PollFetches(t.Context()).Err(), consumer.CommitUncommittedOffsets(t.Context()))
	line := "mirror switch east --reverse-name west --source-http " + east.Member(1).Node.HTTPAddr()
	expectLine(t, exitcode.Refused, "", line, "retention.bytes goes from unlimited to 1", "mirror set east --unset retention.bytes")
	expectLine(t, exitcode.Refused, "", line+" --accept-loss", "a protected topic must keep its records")
	expectLine(t, 0, "", "mirror set east --unset retention.bytes")
	expectLine(t, 0, "", line, `group "billing" is still in use on the former primary`)
	awaitLine(t, "cluster health"+atEast, `group "billing" is in use on this former primary`)
	expectLine(t, 0, "", "consume orders", "old")
}

func TestFailbackNamesWhatFollowingDeletes(t *testing.T) {
	east, atEast := startPair(t)
	expectLine(t, 0, "", "topic create orders -p 1"+atEast)
	expectLine(t, 0, "old\n", "produce orders"+atEast)
	expectLine(t, 0, "", "mirror create east --config retention.ms=1h --from "+east.Brokers()[0])
	awaitLine(t, "mirror status", "failover loses what the settings here delete")
	expectLine(t, 0, "", "mirror promote east --force", "topic orders may lose records")
	expectLine(t, 0, "", "topic trim --yes orders --before end")
	line := "mirror switch east --source-http " + east.Member(1).Node.HTTPAddr()
	expectLine(t, exitcode.Refused, "", line, "at the former primary, topic orders may lose records", "will delete 1 offsets of topic orders")
	expectLine(t, 0, "", "topic config set orders retention.ms=-1")
	expectLine(t, 0, "", line, "will delete 1 offsets of topic orders", "in 1 of 1 partition")
}

func TestRemediesWorkWithoutTheSource(t *testing.T) {
	east, atEast := startPair(t)
	expectLine(t, 0, "", "topic create orders gone -p 1"+atEast)
	expectLine(t, 0, "old\n", "produce orders"+atEast)
	expectLine(t, 0, "", "mirror create east --config retention.ms=1h --from "+east.Brokers()[0])
	awaitLine(t, "mirror status", "2 copying")
	expectLine(t, 0, "", "topic delete --yes gone"+atEast)
	awaitLine(t, "mirror status", "retention.ms=1h begins to delete records at the promotion, and the source's value is unknown (topics: gone)")
	east.Stop(1)
	expectLine(t, 0, "", "mirror set east --unset retention.ms")
	expectLine(t, 0, "", "mirror promote east --force --topics orders")
	expectLine(t, 0, "", "topic config get orders retention.ms", "7d")

	expectLine(t, 0, "", "mirror set east --config cleanup.policy=compact,delete", "topic copies of mirror east may lose records")
	expectLine(t, 0, "", "mirror set east --config retention.ms=2h")
	expectLine(t, 0, "", "mirror promote east --force", "retention.ms=2h begins to delete")
	expectLine(t, 0, "", "topic config get gone retention.ms", "2h")
}

func TestRetentionWithAnUnknownSource(t *testing.T) {
	east, atEast := startPair(t)
	expectLine(t, 0, "", "topic create ledger fresh -p 1 -c retention.ms=-1"+atEast)
	produceOld(t, east, "ledger")
	expectLine(t, 0, "", "mirror create east --config retention.ms=7d --from "+east.Brokers()[0])
	awaitLine(t, "consume ledger", "old")
	awaitLine(t, "mirror status", "2 copying")
	expectLine(t, 0, "", "topic config set ledger deletion.protection.enable=true")
	expectLine(t, 0, "", "topic delete --yes ledger fresh"+atEast)
	awaitLine(t, "mirror status", "the source's value is unknown (topics: ledger)")

	const remedy = "mirror set east --config retention.ms=-1"
	expectLine(t, exitcode.Refused, "", "mirror set east --unset retention.ms --accept-loss", "no value to return to", remedy)
	expectLine(t, exitcode.Refused, "", "mirror promote east --force --accept-loss", keepsRecords)
	expectLine(t, 0, "", "mirror promote east --force --topics fresh")
	expectLine(t, 0, "", remedy)
	expectLine(t, 0, "", "mirror promote east --force")
	expectLine(t, 0, "", "topic config get ledger retention.ms", "-1")
}

func TestReverseConfigNeedsConsentToCompact(t *testing.T) {
	east, atEast := startPair(t)
	expectLine(t, 0, "", "topic create ledger -p 1 -c deletion.protection.enable=true"+atEast)
	expectLine(t, 0, "first\nsecond\n", "produce ledger --key k"+atEast)
	expectLine(t, 0, "", "mirror create east --from "+east.Brokers()[0])
	awaitLine(t, "consume ledger", "second")

	line := "mirror switch east --reverse-config cleanup.policy=compact --source-http " + east.HTTP[0]
	expectLine(t, exitcode.Refused, "", line+" --accept-loss", "the source's topic ledger may lose records", keepsRecords)
	const seal = `{"step":"seal","switch":{"id":"x","peer":"east"},"mirror":{"cluster_id":"west","topics":["*"],"config":{"cleanup.policy":"compact"}}}`
	expectPost(t, east, "/mirrors/west/switch", seal, http.StatusConflict, keepsRecords)
	expectLine(t, 0, "", "topic config set ledger deletion.protection.enable=false"+atEast)
	expectLine(t, exitcode.Refused, "", line, "up to 2 of the records", "--accept-loss")
	expectLine(t, 0, "", line+" --accept-loss", "this cluster is the primary")
}

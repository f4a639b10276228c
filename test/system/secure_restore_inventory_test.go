//go:build system

package system

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/inventory"
)

// TestRestoreNamesEveryDifference restores an odd cluster by the manual, and compares all that both can describe.
func TestRestoreNamesEveryDifference(t *testing.T) {
	t.Parallel()
	d := &disaster{site: newSite(t, 2), safe: t.TempDir()}
	d.up(1, "--bootstrap", "--secure", "--offsets-retention=720h", "--group-max-size=77")
	d.upSecond("--offsets-retention=720h")
	d.awaitNodes("two secured nodes", 2, enforces)
	d.populate()
	d.populateOddly()
	before, contentBefore := d.inventory(), d.content()
	backUp := d.manual("Encryption")
	d.admin(backUp[0]...)
	saidByBackup := d.saying(backUp[1]...)
	steps := d.manual("Restore a secured cluster")
	prepare, first, second, restore, cleanUp := steps[0], steps[1][3:], steps[2][7:], steps[3], steps[4]

	d.destroy()
	d.admin(prepare...)
	d.up(1, first...)
	d.upSecond(second...)
	d.awaitNodes("two secured nodes", 2, enforces)
	d.admin("cluster", "config", "set", "log.retention.bytes=1", "compression.type=zstd", "--accept-loss")
	d.admin("topic", "create", "state", "--partitions", "2") // as a client would
	d.fails("give --overwrite-settings", restore...)
	restore = append(restore, "--overwrite-settings")
	d.fails("raftsman cluster config set offsets.retention.minutes=43200", restore...)
	d.admin("cluster", "config", "set", "offsets.retention.minutes=43200")
	said, _, filled := strings.Cut(d.saying(restore...), "restore: ")
	expect.That(filled, d.content()).Is(t, true, contentBefore)
	d.admin(d.as("admin", append(cleanUp, "--yes")...)...)

	differences := inventory.Diff(before, d.inventory())
	for _, difference := range differences {
		t.Log(difference)
		if !difference.NamedIn(said) {
			t.Errorf("the restore has not named %s", difference)
		}
		isOfSource := difference.Source != nil && !difference.Source.Default && difference.Kind != "topic-config"
		if isOfSource && !difference.NamedIn(saidByBackup) {
			t.Errorf("the backup has not named %s", difference)
		}
		if mustBeRestored(difference) {
			t.Errorf("the restore has changed %s", difference)
		}
	}
	if len(differences) == 0 || t.Failed() {
		t.Errorf("there are %d differences. The backup said:\n%s\nThe restore said:\n%s", len(differences), saidByBackup, said)
	}
}

func mustBeRestored(d inventory.Difference) bool {
	switch d.Kind {
	case "topic-config":
		return strings.Contains(d.Detail, "retention") || d.Detail == "cleanup.policy"
	case "broker-config", "transactional-id":
		return false
	}
	return true
}

func (d *disaster) populateOddly() {
	ctx := d.t.Context()
	for line := range strings.Lines(`cluster config set log.retention.hours=48 log.cleaner.delete.retention.ms=3d message.max.bytes=2000000 --accept-loss
		cluster config set num.partitions=4 --node 1
		topic create state --partitions 2 -c cleanup.policy=compact -c min.compaction.lag.ms=1h
		topic create __connect-offsets --partitions 3 -c cleanup.policy=compact,delete -c retention.ms=-1
		topic create a.b-c --partitions 1 --replication-factor 1 -c message.timestamp.type=LogAppendTime -c deletion.protection.enable=true
		topic create dlq.jobs --partitions 1 -c errors.deadletterqueue.group.enable=true
		topic create empty --partitions 5 -c retention.bytes=1GiB
		group config set billing consumer.session.timeout.ms=50000
		group config set workers errors.deadletterqueue.topic.name=dlq.jobs share.auto.offset.reset=earliest
		group config set not-yet share.delivery.count.limit=9 consumer.heartbeat.interval.ms=6000
		acl create --deny User:nobody --group billing --operation read
		quota set --client-id batch --consumer-byte-rate 1MiB`) {
		d.admin(strings.Fields(line)...)
	}
	d.admin("schema", "register", "state-value", writeText(d.t, d.file("state.avsc"), `{"type":"record","name":"State","fields":[]}`))
	d.admin("schema", "config", "state-value", "--compatibility", "FULL_TRANSITIVE")

	client := d.client(kgo.TransactionalID("loader"))
	expect.NoError(d.t, client.BeginTransaction())
	for _, topic := range []string{"state", "__connect-offsets", "a.b-c", "a.b-c"} {
		old := &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte(topic), Timestamp: time.Now().Add(-20 * 24 * time.Hour)}
		expect.NoError(d.t, client.ProduceSync(ctx, old).FirstErr())
	}
	expect.NoError(d.t, client.EndTransaction(ctx, kgo.TryCommit))
	offsets := kadm.Offsets{"a.b-c": {0: {Topic: "a.b-c", At: 1, LeaderEpoch: -1, Metadata: "a note"}}}
	d.until("the groups", func() error {
		admin := kadm.NewClient(client)
		return cmp.Or(admin.CommitAllOffsets(ctx, "billing", offsets), admin.CommitAllOffsets(ctx, "a group / with ü", offsets),
			clientutil.SetShareOffsets(ctx, client, "workers", kadm.Offsets{"lines": {0: {}}}))
	})
}

// content returns the records and schemas, which an inventory does not read.
func (d *disaster) content() (all string) {
	for _, topic := range []string{"lines", "state", "__connect-offsets", "a.b-c"} {
		all += d.admin("consume", topic)
	}
	return all + d.admin("schema", "list") + d.admin("schema", "describe", "state-value")
}

// client has the administrator's settings from before the loss.
func (d *disaster) client(opts ...kgo.Opt) *kgo.Client {
	p, err := profile.Read(d.file("admin/" + profile.FileName))
	expect.NoError(d.t, err)
	client, err := p.Kafka(dial.TCP(10*time.Second), append(opts, kgo.SeedBrokers(d.Kafka...))...)
	expect.NoError(d.t, err)
	d.t.Cleanup(client.Close)
	return client
}

func (d *disaster) inventory() (all inventory.Inventory) {
	client := d.client()
	d.until("the cluster to describe everything", func() (err error) {
		all, err = inventory.Take(d.t.Context(), client)
		return err
	})
	return all
}

// saying runs a command, and returns both of its outputs in the order in which it wrote them.
func (d *disaster) saying(args ...string) string {
	d.t.Helper()
	out, err := d.adminCommand(d.t.Context(), args...).CombinedOutput()
	if err != nil {
		d.t.Fatalf("raftsman %v: %v\n%s", args, err, out)
	}
	return string(out)
}

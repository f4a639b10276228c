package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func pairs(settings string) map[string]*string {
	values := make(map[string]*string)
	for _, pair := range strings.Fields(settings) {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = &value
	}
	return values
}

// setBrokers sets settings of the node with an id, or with "" of the cluster, and waits until all nodes have them.
func setBrokers(t *testing.T, client *kgo.Client, id, settings string) {
	t.Helper()
	ctx := t.Context()
	noError(t, clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeBroker, Name: id}.Alter(ctx, client, pairs(settings), false))
	testwait.True(t, "the settings", func() bool {
		nodes, err := newSource(client).nodeSettings(ctx)
		for node, layers := range nodes {
			for name, value := range pairs(settings) {
				if entry, _ := layers.Broker(name); entry.Value != *value && (id == "" || id == fmt.Sprint(node)) {
					return false
				}
			}
		}
		return err == nil
	})
}

// restoring restores one backup of the topic t under other names.
type restoring struct {
	t     *testing.T
	place Place
	m     Manifest
	into  *testcluster.Cluster
}

func backUpTopic(t *testing.T, client *kgo.Client, settings string, age time.Duration) restoring {
	t.Helper()
	ctx := t.Context()
	r := restoring{t: t, place: tempPlace(t)}
	expect.That(kadm.NewClient(client).CreateTopic(ctx, 1, 1, pairs(settings), "t")).Is(t, expect.Any, nil)
	noError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte("k"), Timestamp: time.Now().Add(-age)}).FirstErr())
	testwait.For(t, "the group", func() error {
		return kadm.NewClient(client).CommitAllOffsets(ctx, "g", kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
	})
	var err error
	r.m, err = Create(ctx, r.place, client, CreateOptions{})
	noError(t, err)
	return r
}

// as returns the own settings that the topic has afterwards, and the notes.
func (r restoring) as(name string, opts RestoreOptions) (own, notes string, err error) {
	client := r.into.Client()
	opts.Rename = map[string]string{"t": name}
	opts.Note = func(s string) { notes += s + "\n" }
	_, err = Restore(r.t.Context(), r.place, r.m, client, caller(r.into), opts)
	settings, _ := readOwnSettings(r.t.Context(), client, name)
	return strings.TrimPrefix(fmt.Sprint(settings), "map"), notes, err
}

func (r restoring) create(name, settings string) {
	expect.That(kadm.NewClient(r.into.Client()).CreateTopic(r.t.Context(), 1, 1, pairs(settings), name)).Is(r.t, expect.Any, nil)
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if !errors.As(err, new(*LossError)) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want a refusal with %q", err, text)
	}
}

func TestRestoredTopicKeepsItsRetention(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ source, topic, target, own, note string }{
		"same":    {source: "log.retention.ms=-1", target: "log.retention.ms=-1", own: "[]"},
		"longer":  {source: "log.retention.hours=480", own: "[retention.ms:1728000000]", note: "retention.ms stays 20d"},
		"shorter": {source: "log.retention.ms=3600000 log.retention.bytes=5000", own: "[retention.bytes:5000 retention.ms:3600000]", note: "retention.bytes stays"},
		"built-in": {target: "log.retention.ms=-1 log.retention.bytes=1 log.cleanup.policy=compact",
			own: "[cleanup.policy:delete retention.bytes:-1 retention.ms:604800000]", note: "cleanup.policy stays delete"},
		"compaction": {source: "log.cleaner.min.compaction.lag.ms=60000", topic: "cleanup.policy=compact", target: "log.cleaner.max.compaction.lag.ms=1",
			own: "[cleanup.policy:compact max.compaction.lag.ms:9223372036854775807 min.compaction.lag.ms:60000]", note: "max.compaction.lag.ms stays"},
		"harmless": {source: "compression.type=lz4", own: "[]", note: "topic t: compression.type is producer, and was lz4; that is this cluster's default"},
	} {
		t.Run(name, func(t *testing.T) {
			from, into := testcluster.Start(t, 1, nil).Client(), testcluster.Start(t, 1, nil)
			setBrokers(t, from, "", tc.source)
			setBrokers(t, into.Client(), "", tc.target)
			r := backUpTopic(t, from, tc.topic, 0)
			r.into = into
			own, notes, err := r.as("t", RestoreOptions{})
			expect.That(err, own, notes != "").Is(t, nil, tc.own, tc.note != "")
			if !strings.Contains(notes, tc.note) {
				t.Errorf("got the notes %q, want %q", notes, tc.note)
			}
		})
	}
}

func TestRestoreHeedsEachNode(t *testing.T) {
	t.Parallel()
	from := start(t).Client()
	setBrokers(t, from, "2", "log.retention.ms=-1 offsets.retention.minutes=20000")
	r := backUpTopic(t, from, "", 0)
	expect.That(r.m.Topics[0].Inherited["retention.ms"], r.m.OffsetsRetention).Is(t, "-1", "10080")

	r.into = testcluster.Start(t, 3, func(cfg *node.Config) { cfg.Groups.OffsetsRetention = time.Minute })
	client := r.into.Client()
	setBrokers(t, client, "", "log.retention.ms=-1")
	setBrokers(t, client, "3", "log.retention.bytes=1")
	own, _, err := r.as("t", RestoreOptions{})
	wantRefusal(t, err, "groups (g) would lose their offsets sooner")
	expect.That(own).Is(t, "[]")
	setBrokers(t, client, "", "offsets.retention.minutes=10080")
	expect.That(r.as("t", RestoreOptions{})).Is(t, "[retention.bytes:-1]", expect.Any, nil)

	r.create("there", "")
	_, _, err = r.as("there", RestoreOptions{})
	wantRefusal(t, err, "1 of 1 records to retention.bytes=1")
	setBrokers(t, client, "1", "offsets.retention.minutes=5")
	_, _, err = r.as("other", RestoreOptions{})
	wantRefusal(t, err, "offsets sooner")
	expect.That(r.as("other", RestoreOptions{NoGroups: true})).Is(t, expect.Any, expect.Any, nil)
}

func TestRestoreIntoAnExistingTopic(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1, nil)
	r := backUpTopic(t, c.Client(), "retention.ms=-1 max.message.bytes=5000", 6*24*time.Hour)
	r.into = c
	overwrite := RestoreOptions{OverwriteSettings: true}

	r.create("young", "segment.ms=1000 deletion.protection.enable=true")
	own, _, err := r.as("young", RestoreOptions{})
	wantRefusal(t, err, "give --overwrite-settings")
	expect.That(own).Is(t, "[deletion.protection.enable:true segment.ms:1000]")
	for range 2 {
		expect.That(r.as("young", overwrite)).Is(t, "[deletion.protection.enable:true max.message.bytes:5000 retention.ms:-1]", expect.Any, nil)
	}

	r.create("accepted", "")
	_, _, err = r.as("accepted", RestoreOptions{})
	wantRefusal(t, err, "would lose its 1 records sooner, because it has retention.ms=7d")
	_, notes, err := r.as("accepted", RestoreOptions{AcceptLoss: true})
	expect.That(err, strings.Contains(notes, "topic accepted: max.message.bytes is")).Is(t, nil, true)

	r.create("used", "")
	noError(t, c.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "used"}).FirstErr())
	own, _, err = r.as("used", overwrite)
	wantError(t, err, "is not empty")
	expect.That(own).Is(t, "[]")

	r.create("invalid", "")
	overwrite.Config = map[string]string{"segment.ms": "0"}
	_, _, err = r.as("invalid", overwrite)
	wantError(t, err, "give topic invalid the backup's settings")
	noError(t, c.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "invalid"}).FirstErr())
}

func TestRestoreGivesRemediesThatWork(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.AutoCreateTopics = true })
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	adm := kadm.NewClient(client)
	r := restoring{t: t, place: tempPlace(t), into: c}
	expect.That(adm.CreateTopic(ctx, 2, 1, pairs("cleanup.policy=compact"), "t")).Is(t, expect.Any, nil)
	backUp := func() {
		var err error
		r.m, err = Create(ctx, r.place, client, CreateOptions{Topics: []string{"t"}})
		noError(t, err)
	}
	backUp()
	expect.That(strings.Contains(fmt.Sprint(r.m.Omitted), "auto.create")).Is(t, false)

	r.create("narrow", "")
	_, _, err := r.as("narrow", RestoreOptions{})
	wantError(t, err, "has 2 in the backup: delete it")

	expect.That(adm.CreateTopic(ctx, 2, 1, nil, "there")).Is(t, expect.Any, nil)
	_, _, err = r.as("there", RestoreOptions{})
	wantRefusal(t, err, "would lose new records sooner, because it has cleanup.policy=delete")

	key := []byte("k")
	records := []*kgo.Record{{Topic: "t", Key: key}, {Topic: "t", Key: key}, {Topic: "t", Partition: 1, Key: key}, {Topic: "there"}}
	noError(t, client.ProduceSync(ctx, records...).FirstErr())
	backUp()
	_, _, err = r.as("there", RestoreOptions{OverwriteSettings: true})
	wantError(t, err, "topic there is not empty")
}

func TestRestoreOfExpiredRecords(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1, nil)
	r := backUpTopic(t, c.Client(), "retention.ms=-1", 30*24*time.Hour)
	r.into = c
	r.m.Topics[0].Config["retention.ms"] = "86400000"
	_, _, err := r.as("none-stays", RestoreOptions{})
	wantRefusal(t, err, "1 of 1 records, which had passed retention.ms=1d before the backup")

	noError(t, c.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	r.m, err = Create(t.Context(), r.place, c.Client(), CreateOptions{})
	noError(t, err)
	r.m.Topics[0].Config["retention.ms"] = "86400000"
	r.m.Topics[0].Mirrored = true
	_, _, err = r.as("of-a-mirror", RestoreOptions{})
	wantRefusal(t, err, "1 of 2 records to retention.ms=1d")
	r.m.Topics[0].Mirrored = false
	_, notes, err := r.as("one-stays", RestoreOptions{})
	expect.That(err, strings.Contains(notes, "1 of 2 records")).Is(t, nil, true)
}

// Such a backup does not say what a topic has inherited.
func TestRestoreOfAnOlderReleasesSettings(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1, nil)
	r := backUpTopic(t, c.Client(), "", time.Hour)
	r.into = c
	r.m.Topics[0].Inherited = nil
	r.m.Omitted = nil
	r.m.OffsetsRetention = ""
	setBrokers(t, c.Client(), "", "log.retention.ms=86400000")
	var omitted string
	expect.That(r.as("stays", RestoreOptions{Omitted: func(s string) { omitted += s }})).Is(t, "[cleanup.policy:delete]", "", nil)
	expect.That(strings.Contains(omitted, "older release")).Is(t, true)
	setBrokers(t, c.Client(), "", "log.retention.ms=60000")
	_, _, err := r.as("goes", RestoreOptions{})
	wantRefusal(t, err, "give --config retention.ms=604800000")
}

package clients

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/test/clients/agent"
)

// mirrorSettings returns the configuration in the manual's page on MirrorMaker, with the clusters' addresses.
func mirrorSettings(t *testing.T, kafka, raftsman *cluster) string {
	t.Helper()
	settings := readPage(t, "operations/mirrormaker.md").block("properties")
	for name, c := range map[string]*cluster{"kafka": kafka, "raftsman": raftsman} {
		address := regexp.MustCompile(`(?m)^(` + name + `\.bootstrap\.servers *= *).*`)
		if !address.MatchString(settings) {
			t.Fatalf("the page's configuration has no %s.bootstrap.servers", name)
		}
		settings = address.ReplaceAllString(settings, "${1}"+strings.Join(c.Kafka, ","))
	}
	return settings + fmt.Sprintf("listeners = http://127.0.0.1:%d\n", harness.Ports(t, 1)[0])
}

// TestMigration follows the manual to move a topic and two groups from Kafka to raftsman with
// MirrorMaker 2. The topic has deleted and aborted records, so the clusters' offsets differ.
func TestMigration(t *testing.T) {
	onlyWithAll(t)
	const partitions, each, deleted, lag = 2, 5000, 100, 500
	ctx := t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	from, to := trial{cluster: startKafka(t), topic: "orders"}, trial{cluster: startCluster(t), topic: "orders"}
	must(from.adm.CreateTopic(ctx, partitions, 1, map[string]*string{"retention.ms": new("86400000")}, from.topic))
	written := 0
	write := func() {
		var records []*kgo.Record
		for range each {
			for p := range int32(partitions) {
				records = append(records, &kgo.Record{Topic: from.topic, Partition: p, Key: fmt.Append(nil, "key-", written), Value: fmt.Append(nil, written),
					Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}})
			}
			written++
		}
		must(nil, from.cl.ProduceSync(ctx, records...).FirstErr())
	}
	offsetsAt := func(at int64) (out kadm.Offsets) {
		for p := range int32(partitions) {
			out.AddOffset(from.topic, p, at, -1)
		}
		return out
	}
	write()
	must(from.adm.DeleteRecords(ctx, offsetsAt(deleted)))
	must(do(ctx, "franz-go", from.transactions(-1, false, true)))
	for _, group := range []string{"current", "lagging"} {
		must(nil, from.adm.CommitAllOffsets(ctx, group, offsetsAt(deleted)))
	}

	mirror := to.Spawn("mirror-maker", java(need(t, connectJars)+"/*", "org.apache.kafka.connect.mirror.MirrorMaker",
		to.writeFile("mirror.properties", mirrorSettings(t, from.cluster, to.cluster)))...)
	copied := follow(t, to.Kafka, to.topic, func(*kgo.Record) error { return nil })
	copied.await(1, mirror)
	write()
	end := int64(written + 4) // two transactions have a record and a marker each
	must(nil, from.adm.CommitAllOffsets(ctx, "lagging", offsetsAt(end-lag)))
	must(nil, from.adm.CommitAllOffsets(ctx, "current", offsetsAt(end)))
	kept := written - deleted + 1
	copied.await(partitions*kept, mirror)

	copies := readStable(t, to.Kafka, to.topic)
	sameRecords(t, readStable(t, from.Kafka, from.topic), copies)
	waitFor(t, "the groups' offsets", 3*time.Minute, func() error {
		mirror.MustRun()
		if err := to.unread(copies, "current", 0, 0); err != nil {
			return err
		}
		return to.unread(copies, "lagging", lag, kept-1) // MirrorMaker rounds its offsets down
	})
	mirror.Kill()
	config, err := agent.Clients["franz-go"]["describe_config"](ctx, to.job(""), nil)
	if err != nil || config.Config["retention.ms"] != "86400000" {
		t.Errorf("the copy has retention.ms=%s: %v", config.Config["retention.ms"], err)
	}

	to.group = "current"
	must(nil, to.cl.ProduceSync(ctx, &kgo.Record{Topic: to.topic, Value: []byte("moved")}).FirstErr())
	member, err := start("java-4", to.job("member"), nil)
	must(member, err)
	defer member.kill()
	waitFor(t, "the moved consumer", time.Minute, func() error {
		if got := member.seen(); len(got) != 1 || string(got[0].Value) != "moved" {
			return fmt.Errorf("it read %d records, want only the new one", len(got))
		}
		return nil
	})
}

// sameRecords checks that each partition has the same records in both lists, whatever their offsets.
func sameRecords(t *testing.T, originals, copies []*kgo.Record) {
	t.Helper()
	byPartition := func(records []*kgo.Record) map[int32][]string {
		out := map[int32][]string{}
		for _, r := range records {
			out[r.Partition] = append(out[r.Partition], fmt.Sprintf("%q %q %q %d", r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli()))
		}
		return out
	}
	if !maps.EqualFunc(byPartition(originals), byPartition(copies), slices.Equal) {
		t.Fatalf("the %d copied records differ from Kafka's %d", len(copies), len(originals))
	}
}

// unread returns an error unless the group has, in each partition, between least and most of the records left to read.
func (tr trial) unread(records []*kgo.Record, group string, least, most int) error {
	offsets, err := tr.adm.FetchOffsets(tr.t.Context(), group)
	if err != nil {
		return err
	}
	left := map[int32]int{}
	for _, r := range records {
		left[r.Partition] += 0
		if o, _ := offsets.Lookup(tr.topic, r.Partition); r.Offset >= o.At {
			left[r.Partition]++
		}
	}
	for _, n := range left {
		if n < least || n > most {
			return fmt.Errorf("group %s has %v records left by partition, want %d to %d", group, left, least, most)
		}
	}
	tr.t.Logf("group %s has %v records left by partition", group, left)
	return nil
}

//go:build compat

package compat

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestReleasedBackupOfColdRecords: releases take certain empty responses for a partition's end, so a node
// must not give those while it downloads.
func TestReleasedBackupOfColdRecords(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release, _ *version) {
		t.Parallel()
		const records = 4 // each fills a segment
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		store := faulty.Wrap(objstore.Dir(vfs.OS, t.TempDir()))
		c := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.ObjectStore, cfg.UpkeepInterval = store, 50*time.Millisecond })
		ctx, client, dir := t.Context(), c.Client(), t.TempDir()
		admin := kadm.NewClient(client)
		topics := map[string]time.Time{"timestamps": time.Now(), "no-timestamps": time.UnixMilli(-1)}
		for topic, timestamp := range topics {
			must(admin.CreateTopic(ctx, 1, 1, map[string]*string{
				"remote.storage.enable": new("true"), "local.retention.bytes": new("1"), "segment.bytes": new("16384"), "segment.ms": new("100"),
				"local.retention.ms": new("0"),
			}, topic))
			for range records {
				value := make([]byte, 10_000)
				rand.Read(value)
				must(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value, Timestamp: timestamp}).First())
			}
			testwait.True(t, "all records to leave the disk", func() bool {
				starts, _ := admin.ListLocalLogStartOffsets(ctx, topic)
				return starts[topic][0].Offset == records
			})
		}
		store.Set(faulty.Faults{Ops: faulty.Read, Suffix: ".log", Delay: 1500 * time.Millisecond}) // three fetches of a backup
		must(release.run(ctx, nil, "backup", "create", dir, "--brokers", c.Brokers()[0]))
		m, err := backup.Find(ctx, objstore.Dir(vfs.OS, dir), "")
		if err != nil || len(m.Topics) != len(topics) {
			t.Fatalf("%d topics, %v", len(m.Topics), err)
		}
		for _, topic := range m.Topics {
			if got := topic.Partitions[0].Batches; got != records {
				t.Errorf("the backup has %d of %d batches of %s", got, records, topic.Name)
			}
		}
	})
}

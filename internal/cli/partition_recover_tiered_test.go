package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestRecoverReportsTieredStorage(t *testing.T) {
	clitest.ClearEnv(t)
	ctx, store := t.Context(), faulty.Wrap(objstore.Dir(vfs.OS, t.TempDir()))
	c := testcluster.Start(t, 3, func(cfg *node.Config) { cfg.ObjectStore, cfg.UpkeepInterval = store, 50*time.Millisecond })
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin, topics := kadm.NewClient(client), []string{"taken", "ignored", "unknown"}
	for _, topic := range topics {
		testwait.For(t, "a tiered topic", func() error {
			_, err := admin.CreateTopic(ctx, 1, 3, map[string]*string{
				"remote.storage.enable": new("true"), "local.retention.bytes": new("1"), "segment.bytes": new("16384"), "raftsman.shared": new("false"),
			}, topic)
			return err
		})
		testwait.True(t, "all replicas", func() bool {
			all, _ := admin.ListTopics(ctx, topic)
			return len(all[topic].Partitions[0].ISR) == 3
		})
	}
	c.Stop(3)
	for _, topic := range topics {
		for range 5 { // one segment each
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 10<<10)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		testwait.True(t, "the eviction", func() bool {
			starts, _ := admin.ListLocalLogStartOffsets(ctx, topic)
			return starts[topic][0].Offset == 4
		})
	}
	c.Stop(1)
	c.Stop(2)
	c.Restart(3)
	f := func(args string, code int, says ...string) {
		t.Helper()
		var out string
		testwait.True(t, args, func() bool {
			var got int
			out, _, got = typed(ctx, "partition recover "+args+" --http "+c.Member(3).Node.HTTPAddr())
			return got == code
		})
		for _, text := range says {
			if !strings.Contains(out, text) {
				t.Errorf("%s: want %q in\n%s", args, text, out)
			}
		}
	}
	const decide = " --destroyed 1,2 --yes-i-know-data-may-be-lost"
	f("taken/0", 2, "takes over offsets 0 to 3 from tiered storage")
	f("taken/0"+decide, 0, "takes over offsets 0 to 3", "high watermark is 4")
	f("ignored/0 --ignore-tiered-storage"+decide, 0, "high watermark is 0")
	store.Set(faulty.Faults{Hang: true})
	f("unknown/0", 2, "the store cannot be queried")
	f("unknown/0"+decide, 0, "the store cannot be queried", "high watermark is 0")
}

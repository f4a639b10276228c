package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestRecoverReportsTieredStorage(t *testing.T) {
	clitest.ClearEnv(t)
	ctx, store := t.Context(), faulty.Wrap(objstore.Dir(vfs.OS, t.TempDir()))
	c := testcluster.Start(t, 3, func(cfg *node.Config) { cfg.ObjectStore, cfg.UpkeepInterval = store, 50*time.Millisecond })
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin, topics := kadm.NewClient(client), []string{"taken", "ignored", "unknown", "trimmed", "preferred", "cloned"}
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
	produce := func(topic string) { // one segment each
		expect.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 10<<10)}).FirstErr())
	}
	c.Stop(1) // so that node 3 has these records
	produce("trimmed")
	produce("preferred")
	c.Restart(1)
	c.Stop(3)
	for _, topic := range topics {
		for range 5 {
			produce(topic)
		}
		testwait.True(t, "the eviction", func() bool {
			starts, _ := admin.ListLocalLogStartOffsets(ctx, topic)
			return starts[topic][0].Offset == 4+map[string]int64{"trimmed": 1, "preferred": 1}[topic]
		})
	}
	expect.That(admin.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "trimmed", At: 2}, {Topic: "preferred", At: 2}}.Offsets())).Is(t, expect.Any, nil)
	var clusterID string
	testwait.True(t, "the trimmed objects to go", func() bool {
		segments := 0
		expect.NoError(t, store.List(ctx, "", func(name string, _ int64) error {
			clusterID, _, _ = strings.Cut(name, "/")
			segments += strings.Count(name, ".log")
			return nil
		}))
		return segments == 4*4+2*3
	})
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
	const accept, prefer = " --accept-loss", " --prefer-tiered-storage"
	f("trimmed/0"+decide, 3, "offsets 0 to 1", prefer)
	f("trimmed/0"+accept+decide, 0, "not taken over", "high watermark is 1")
	f("preferred/0"+prefer+decide, 0, "takes over offsets 2 to 4", "high watermark is 5")

	expect.NoError(t, store.Put(ctx, clusterID+"/signs/999-0000000000000000-0000000000000000", nil))
	testwait.True(t, "the clone's sign to be seen", func() bool {
		out, _, _ := typed(ctx, "partition recover cloned/0 --http "+c.Member(3).Node.HTTPAddr())
		return strings.Contains(out, "may be a clone's")
	})
	f("cloned/0"+decide, 3, prefer)
	f("cloned/0"+prefer+decide, 0, "high watermark is 4")
	store.Set(faulty.Faults{Hang: true})
	f("unknown/0", 2, "the store cannot be queried")
	f("unknown/0"+decide, 3, "the store cannot be queried")
	expectRouteNeedsTheStore(t, c.Member(3).Node.HTTPAddr(), "unknown")
	f("unknown/0"+accept+decide, 0, "the store cannot be queried", "high watermark is 0")
}

// expectRouteNeedsTheStore sends the decision without the command, which would refuse it by itself.
func expectRouteNeedsTheStore(t *testing.T, addr, topic string) {
	t.Helper()
	route := "http://" + addr + "/partition/recover"
	state, err := http.Get(route + "?partition=0&topic=" + topic)
	expect.NoError(t, err)
	defer state.Body.Close()
	var s admin.SurvivorState
	expect.NoError(t, json.NewDecoder(state.Body).Decode(&s))
	decision, err := json.Marshal(admin.RecoverRequest{Topic: topic, Replica: s.Replica, Revision: s.Revision, Destroyed: []int32{1, 2}, DataMayBeLost: true})
	expect.NoError(t, err)
	resp, err := http.Post(route, "application/json", bytes.NewReader(decision))
	expect.NoError(t, err)
	defer resp.Body.Close()
	said, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusConflict || !bytes.Contains(said, []byte("accept_loss")) {
		t.Errorf("a recovery without the store: %s %s", resp.Status, said)
	}
}

package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestCommandsShowTiers follows an operator through describe, verify, its remedy, and debug.
func TestCommandsShowTiers(t *testing.T) {
	ctx, store, data := t.Context(), t.TempDir(), filepath.Join(t.TempDir(), "node")
	c := testcluster.Start(t, 1, func(cfg *node.Config) {
		cfg.DataDir, cfg.TieredStorage, cfg.UpkeepInterval, cfg.KafkaGatewayAddr = data, store, 50*time.Millisecond, "127.0.0.1:0"
	})
	client := c.Client(kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	testwait.For(t, "a tiered topic", func() error {
		_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, map[string]*string{
			"remote.storage.enable": new("true"), "local.retention.bytes": new("1"), "segment.bytes": new("16384"),
		}, "orders")
		return err
	})
	for range 5 { // one segment each
		if err := client.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 10<<10))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	gateway, web := " --brokers "+c.Member(1).Node.KafkaGatewayAddr(), " --http "+c.Member(1).Node.HTTPAddr()
	want := func(line string, code int, says ...string) {
		t.Helper()
		out, errs, got := typed(ctx, line)
		t.Logf("%s\n%.3000s%s", line, out, errs)
		for _, text := range says {
			if got != code || !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
				t.Fatalf("exit code %d, want %d and %q", got, code, text)
			}
		}
	}
	testwait.For(t, "the eviction", func() error {
		var d struct {
			Details [1]struct{ Tiers tagged.PartitionTiers } `json:"partition_details"`
		}
		out, errs, _ := typed(ctx, "topic describe orders -o json"+gateway)
		if json.Unmarshal([]byte(out), &d) != nil || d.Details[0].Tiers.LocalStart != 4 || d.Details[0].Tiers.LocalBytes > 16<<10 {
			return fmt.Errorf("%s%s", out, errs)
		}
		return nil
	})
	want("topic describe orders"+gateway, 0, "local size 10 KiB remote size 40 KiB upload lag none", "0 5 4 10 KiB 40 KiB none")
	want("cluster verify --skip-object-data"+web, 0, "objects 8 (indexes and lengths only)")
	testwait.For(t, "a manifest with the eviction", func() error {
		out, errs, _ := typed(ctx, "debug manifest --topic orders "+data)
		for _, text := range []string{"log start 0, next offset 5", "local start 4, remote end 4", "remote segments listed in 00000000000000000003-"} {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%q is not in %s%s", text, out, errs)
			}
		}
		return nil
	})

	objects, _ := filepath.Glob(filepath.Join(store, "*", "*", "0", "*.log"))
	if err := os.Rename(objects[1], objects[1]+".moved"); err != nil {
		t.Fatal(err)
	}
	const remedy = "topic trim orders -p 0 --before 2"
	want("cluster verify orders"+web, 3, "object-missing: orders/0, offsets 1-1", filepath.Base(objects[1]), remedy, "UNNAMED OBJECT")
	want(remedy+" --yes"+gateway, 0, "")
	want("cluster verify -o json"+web, 0, `"unnamed_objects": 1`, `.log.moved"`)

	c.Stop(1)
	want("debug wal --topic orders "+data, 0, `tiered storage {"evict":{"offset":4`)
}

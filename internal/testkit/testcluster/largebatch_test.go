package testcluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestBatchLargerThanLog: a batch that a topic allows and the log files of one node
// can't hold is refused, while that node is away too, and the partition goes on.
func TestBatchLargerThanLog(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, func(cfg *node.Config) {
		if cfg.NodeID == 3 {
			cfg.WAL = node.WAL{FileSize: 1 << 20, SizeLimit: 8 << 20}
		}
	})
	limit := "8388608"
	client := c.Client(kgo.ProducerBatchMaxBytes(8<<20), kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.DisableIdempotentWrite()) // or it would never give up
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, map[string]*string{"max.message.bytes": &limit}, "t"); err != nil {
		t.Fatal(err)
	}
	produce := func(when string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := client.ProduceSync(ctx, &kgo.Record{Value: make([]byte, 1<<20)}).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
			t.Errorf("a batch of more than 1 MiB, %s: %v", when, err)
		}
		if err := client.ProduceSync(ctx, &kgo.Record{Value: make([]byte, 1000<<10)}).FirstErr(); err != nil {
			t.Errorf("a smaller one, %s: %v", when, err)
		}
	}
	produce("with all nodes")
	c.Stop(3)
	c.metadata(t).await("node 3 to be away", func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd && v.Nodes[3].Peer == "" })
	produce("without node 3")
}

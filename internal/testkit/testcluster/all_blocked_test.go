package testcluster

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/node"
)

// A burst fills the memory of all nodes while none can write segments. A successor could not apply its log
// and would serve nothing, so the leader stays.
func TestRecordsStayReadableWhileNoReplicaCanApply(t *testing.T) {
	t.Parallel()
	t.Run("default reserve", func(t *testing.T) { readWhileNoReplicaCanApply(t, 0) })
	t.Run("no reserve", func(t *testing.T) { readWhileNoReplicaCanApply(t, -1) })
}

func readWhileNoReplicaCanApply(t *testing.T, minFreeDisk int64) {
	t.Parallel()
	var full atomic.Bool
	defer full.Store(false)
	c := Start(t, 3, func(cfg *node.Config) {
		cfg.MemoryLimit, cfg.MinFreeDisk = 128<<20, minFreeDisk
		cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && full.Load() && strings.Contains(name, "/partitions/") {
				return syscall.ENOSPC
			}
			return nil
		})
	})
	client, reader := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), c.Client()
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, nil, "v")
	mustSucceed(t, err)
	fill(t, client, "v", 0, 4)
	full.Store(true)
	value := make([]byte, 900<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	var acknowledged atomic.Int32
	const burst = 36
	for range burst {
		client.Produce(t.Context(), &kgo.Record{Topic: "v", Value: value}, func(*kgo.Record, error) { acknowledged.Add(1) })
	}
	pass(t, 15*time.Second)
	if acknowledged.Load() == burst {
		t.Fatal("the burst has not blocked the leader")
	}
	for id := int32(1); id <= 3; id++ {
		if got := fetchAt(t, reader, id, "v", 0); got.ErrorCode == 0 && len(got.RecordBatches) > 0 {
			return
		}
	}
	t.Error("no node serves the first record")
}

package testcluster

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
	"github.com/raftsman/raftsman/pkg/replication"
)

// No replica can add a partition to the shard, so the leader finds no successor.
func TestFailedApplyHealsWithoutARestart(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	c := Start(t, 3, func(cfg *node.Config) {
		cfg.ShardsPerNode = 1
		cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			if failing.Load() && op == vfs.OpList && strings.HasSuffix(name, "/log") {
				return syscall.EIO
			}
			return nil
		})
	})
	adm := c.admin(t)
	c.create(t, adm, "old", 3)
	c.write(t, "old", 0, 30, 3)
	failing.Store(true)
	_, err := adm.CreateTopic(t.Context(), 3, 3, nil, "new")
	mustSucceed(t, err)
	c.awaitFinding(t, 1, "replicas-stopped", "old/0")
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if ends, err := adm.ListEndOffsets(ctx, "old"); err == nil && ends["old"][0].Err == nil {
		t.Errorf("a stopped replica lists the end offset %d", ends["old"][0].Offset)
	}

	failing.Store(false)
	testwait.Within(3*replication.StoppedRetry).For(t, "a healthy cluster", func() error {
		return wantText(c.read(t, 1, "/health.json"), `"state": "healthy"`)
	})
	c.write(t, "old", 30, 30, 3)
	c.write(t, "new", 0, 30, 3)
	ends, err := adm.ListEndOffsets(t.Context(), "old")
	if err != nil || ends["old"][0].Offset != 20 {
		t.Errorf("the end offsets are %v, %v", ends, err)
	}
}

func TestNodeWaitsForFileDescriptors(t *testing.T) {
	t.Parallel()
	var short atomic.Bool
	defer short.Store(false)
	c := Start(t, 1, func(cfg *node.Config) {
		cfg.SegmentBytes = 1 << 20
		cfg.OnDiskFailure = func(err error) { t.Errorf("the disk is blamed: %v", err) }
		cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			if short.Load() && op == vfs.OpCreate && strings.HasSuffix(name, ".log") {
				return syscall.EMFILE
			}
			return nil
		})
	})
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	short.Store(true)
	fill(t, client, "t", 0, 40)
	c.awaitFinding(t, 1, "job-stalled", "raise its limit of open files")
	short.Store(false)
	c.awaitHealthy(t, 1)
	fill(t, client, "t", 40, 40)
}

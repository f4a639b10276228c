package testcluster

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestPreferredLeaderWaitsForASnapshotTransfer(t *testing.T) {
	t.Parallel()
	held, release := context.WithCancel(t.Context())
	defer release()
	staging, began := context.WithCancel(t.Context())
	defer began()
	c := Start(t, 4, func(cfg *node.Config) {
		cfg.WAL, cfg.SegmentBytes, cfg.MessageMaxBytes = node.WAL{FileSize: 4 << 20, SizeLimit: 32 << 20}, 3<<20, 1<<20
		if cfg.NodeID == 4 {
			cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
				if op == vfs.OpWrite && strings.Contains(name, "/partitions/") && strings.Contains(name, "stag") {
					began()
					<-held.Done()
				}
				return nil
			})
		}
	})
	m, client := c.metadata(t), c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	tp, _ := c.place(t, m, "v")
	fill(t, client, "v", 0, 1200)
	m.assign(tp, 2, 1, 4)
	testwait.True(t, "a snapshot transfer", func() bool { return staging.Err() != nil })
	pass(t, 15*time.Second) // longer than the balancer waits
	if got := c.leaders(kadm.NewClient(c.Client()), "v", 1)[0]; got != 1 {
		t.Errorf("node %d leads during the transfer", got)
	}
	release()
	testwait.True(t, "the preferred leader", func() bool { return leaderOf(c, client, "v") == 2 })
}

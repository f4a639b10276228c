package testcluster

import (
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/node"
)

const scarceMinFree = 64 << 20

// scarceDisk has just enough space to accept records while its node is the chosen one.
type scarceDisk struct {
	vfs.FS
	node   int32
	chosen *atomic.Int32
}

func (d scarceDisk) Free(string) (uint64, error) {
	if d.chosen.Load() == d.node {
		return scarceMinFree + 1<<20, nil
	}
	return 1 << 40, nil
}

func TestTieredEvictsBeforeADiskIsFull(t *testing.T) {
	t.Parallel()
	for name, afterLeader := range map[string]int32{"leader": 0, "follower": 1} {
		t.Run(name, func(t *testing.T) {
			var chosen atomic.Int32
			s := startTiered(t, 3, func(cfg *node.Config) {
				cfg.FS, cfg.MinFreeDisk = scarceDisk{vfs.OS, cfg.NodeID, &chosen}, scarceMinFree
			})
			s.createTiered("events", 1, "local.retention.bytes=-2")
			for range 6 {
				s.write("events", segmentRecords)
			}
			described, err := s.admin.ListTopics(t.Context(), "events")
			mustSucceed(t, err)
			leader := max(described["events"].Partitions[0].Leader, 1)
			chosen.Store((leader-1+afterLeader)%3 + 1)
			s.awaitEvicted("events", 4*segmentRecords)
			s.write("events", 1)
			s.read("events")
		})
	}
}

package integrity

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

const expireInterval = 2 * time.Second

// removeExpired removes the segments below committed log starts while the disk is nearly full, until ctx ends.
func (in *Service) removeExpired(ctx context.Context) {
	for pace.Sleep(ctx, expireInterval) == nil {
		if in.Ledger.State().Level < diskspace.Critical {
			continue
		}
		for _, p := range in.Replicas.Partitions() {
			_ = p.Partition.Storage().RemoveExpired(0) // the next round tries again
		}
	}
}

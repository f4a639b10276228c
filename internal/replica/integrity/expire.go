package integrity

import (
	"context"
	"errors"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/pace"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const (
	expireInterval = 2 * time.Second
	// expireTimeout bounds all requests to leaders in one round.
	expireTimeout = 10 * time.Second
)

// removeExpired removes the segments below committed log starts while the disk is nearly full, until ctx ends.
func (in *Service) removeExpired(ctx context.Context) {
	for pace.Sleep(ctx, expireInterval) == nil {
		if !in.DiskFull() {
			continue
		}
		round, cancel := context.WithTimeout(ctx, expireTimeout)
		var failure error
		for _, p := range in.Replicas.Partitions() {
			err := p.Partition.Storage().RemoveExpired(func() int64 { return in.leaderStart(round, p) })
			if err != nil && !errors.Is(err, seglog.ErrClosed) {
				failure = err
			}
		}
		cancel()
		if failure != nil {
			in.Logger.Warn("cannot remove expired segments from a full disk, retrying", "err", failure)
		}
	}
}

// leaderStart returns the log start of the leader of a replica's raft group, or 0. It skips a leader whose
// own disk is full, which may not respond until it has freed space.
func (in *Service) leaderStart(ctx context.Context, p *replica.LocalPartition) int64 {
	g := p.Partition.Group()
	if g == nil {
		return 0
	}
	leader := g.Status().Leader
	node, known := in.Peers.NodeOf(leader)
	if !known || node == in.Self || !in.Peers.Alive(node) || in.Store.View().Nodes[node].State == cluster.StateFull {
		return 0
	}
	reply, err := in.ask(ctx, node, verifyRequest{TopicID: p.ID.TopicID, Partition: p.ID.Index, Replica: leader})
	if err != nil {
		return 0 // the next round asks again
	}
	return reply.Start
}

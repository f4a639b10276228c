package integrity

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/pace"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

const (
	expireInterval = 2 * time.Second
	// expireTimeout bounds all requests to leaders in one round.
	expireTimeout = 10 * time.Second
)

// removeExpired removes the segments below committed log starts while the disk is nearly full, until ctx ends.
func (in *Service) removeExpired(ctx context.Context) {
	for pace.Sleep(ctx, expireInterval) == nil {
		if in.Ledger.State().Level < diskspace.Critical {
			continue
		}
		round, cancel := context.WithTimeout(ctx, expireTimeout)
		for _, p := range in.Replicas.Partitions() {
			start := in.leaderStart(round, p)
			if own, _ := p.Partition.Offsets(); start > own.Start {
				p.Partition.Group().TakeBacklog()
			}
			_ = p.Partition.Storage().RemoveExpired(start) // the next round tries again
		}
		cancel()
	}
}

// leaderStart returns the log start of a leader that runs an earlier release, or 0. Such a leader sends no
// snapshot while its raft log reaches back to a refusing follower. One whose own disk is full may not respond.
func (in *Service) leaderStart(ctx context.Context, p *replica.LocalPartition) int64 {
	g := p.Partition.Group()
	if g == nil || in.Host.Net().Level() >= featurelevel.Evidence {
		return 0
	}
	leader := g.Status().Leader
	node, known := in.Peers.NodeOf(leader)
	if n := in.Store.View().Nodes[node]; !known || !in.Peers.Alive(node) || n.Level >= featurelevel.Evidence || n.State == cluster.StateFull {
		return 0
	}
	reply, err := in.ask(ctx, node, verifyRequest{TopicID: p.ID.TopicID, Partition: p.ID.Index, Replica: leader})
	if err != nil {
		return 0 // the next round asks again
	}
	return reply.Start
}

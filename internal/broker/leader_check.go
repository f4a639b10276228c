package broker

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
)

// awaitPause is how often a leader is looked for that is waited for.
const awaitPause = 20 * time.Millisecond

// AwaitLeaders implements kafka.Backend.
func (b *Broker) AwaitLeaders(ctx context.Context, topics []string) {
	retry := time.NewTicker(awaitPause)
	defer retry.Stop()
	sure := make(map[int32]bool)
	for {
		changed := b.Changes.Wait()
		nodes, missing, first := b.leadersOf(topics)
		if missing && !first && !b.Liveness.Electing() {
			return
		}
		if b.Liveness.Answer(ctx, nodes, sure) && !missing && !first {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry.C:
		}
	}
}

// leadersOf returns the other nodes that lead partitions of topics, whether a
// placed partition has no leader that is alive, and whether a new partition is
// about to get its first one.
func (b *Broker) leadersOf(topics []string) (nodes map[int32]bool, missing, first bool) {
	v := b.Store.View()
	if topics == nil {
		topics = v.TopicNames()
	}
	nodes = make(map[int32]bool)
	for _, name := range topics {
		t, ok := v.Topics[name]
		if !ok {
			continue
		}
		for _, p := range b.topic(v, name, t).Partitions {
			switch {
			case p.Leader < 0:
				_, placed := v.Assignments[cluster.TopicPartition{Topic: name, Partition: p.Index}]
				missing = missing || placed
				id := peers.PartitionID{TopicID: t.ID, Index: p.Index}
				if _, led := b.Leaders.Of(id); !led {
					first = b.Liveness.Expects(id) || first
				}
			case p.Leader != b.NodeID() && !b.Monitor.OnlyOthersReach(p.Leader):
				nodes[p.Leader] = true
			}
		}
	}
	return nodes, missing, first
}

// KnowsLeaders reports whether every placed partition has a leader that is alive.
func (b *Broker) KnowsLeaders() bool {
	_, missing, _ := b.leadersOf(nil)
	return !missing
}

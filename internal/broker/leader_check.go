package broker

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// awaitPause is how often a leader is looked for that is waited for.
const awaitPause = 20 * time.Millisecond

// AwaitLeaders implements backend.Node.
func (b *Broker) AwaitLeaders(ctx context.Context, topics []string) {
	retry := time.NewTicker(awaitPause)
	defer retry.Stop()
	sure := make(map[int32]bool)
	for {
		changed := b.Changes.Wait()
		l := b.leadersOf(topics)
		if l.missing && !l.first && !b.Liveness.Electing() {
			return
		}
		if b.Liveness.Answer(ctx, l.nodes, sure) && !l.electable && !l.first {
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

// leaderSurvey is what this node knows about the leaders of some topics.
type leaderSurvey struct {
	nodes     map[int32]bool // other nodes that lead partitions
	missing   bool           // a placed partition has no live leader
	electable bool           // such a partition has enough live replicas to elect one
	first     bool           // a new partition is about to get its first leader
}

// leadersOf surveys topics; nil is all.
func (b *Broker) leadersOf(topics []string) leaderSurvey {
	v := b.Store.View()
	if topics == nil {
		topics = v.TopicNames()
	}
	s := leaderSurvey{nodes: make(map[int32]bool)}
	for _, name := range topics {
		t, ok := v.Topics.Lookup(name)
		if !ok {
			continue
		}
		for _, p := range b.topic(v, name, t).Partitions {
			switch {
			case p.Leader < 0:
				_, placed := v.Assignments.Lookup(cluster.TopicPartition{Topic: name, Partition: p.Index})
				s.missing = s.missing || placed
				s.electable = s.electable || placed && b.mayElect(p)
				id := peers.PartitionID{TopicID: t.ID, Index: p.Index}
				if _, led := b.Leaders.Of(id); !led {
					s.first = b.Liveness.Expects(id) || s.first
				}
			case p.Leader != b.NodeID() && !b.Monitor.OnlyOthersReach(p.Leader):
				s.nodes[p.Leader] = true
			}
		}
	}
	return s
}

// mayElect says whether enough replicas of a partition are alive for an election. While replicas
// move, the voters are not known here, so one is enough.
func (b *Broker) mayElect(p backend.PartitionInfo) bool {
	alive := 0
	for _, node := range p.Replicas {
		if b.Peers.Alive(node) {
			alive++
		}
	}
	return alive > len(p.Replicas)/2 || alive > 0 && p.Leaving > 0
}

// KnowsLeaders reports whether every placed partition has a leader that is alive.
func (b *Broker) KnowsLeaders() bool {
	return !b.leadersOf(nil).missing
}

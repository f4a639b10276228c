package mirror

import (
	"context"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// copiedEnds says how far promoted partitions are exact copies, by the source's topic id and the index.
type copiedEnds map[string]map[int32]int64

// accountForNamesakes finds the uncopied topics of which no record is missing here: the source's never had one,
// or has got none since an earlier mirror was promoted. Partitions remember that after the mirror's deletion.
func (r *round) accountForNamesakes(ctx context.Context) {
	var promoted []string
	for _, t := range r.plan.namesakes {
		if r.view.Topics.Get(t.Name).Mirror.State == cluster.TopicPromoted {
			promoted = append(promoted, t.Name)
		}
	}
	nodes := r.gatherCopies(ctx, promoted)
	ends := source.ListEnds(ctx, r.client, r.plan.namesakes)
	for _, t := range r.plan.namesakes {
		complete := t.Partitions > 0
		for index, end := range ends[t.Name] {
			complete = complete && (end == 0 || slices.ContainsFunc(nodes, func(c copiedEnds) bool { return c[t.ID][int32(index)] == end }))
		}
		r.plan.accounted[t.Name] = complete
	}
}

// gatherCopies gets nothing from a node that is down. One replica of a partition suffices.
func (s *Service) gatherCopies(ctx context.Context, topics []string) []copiedEnds {
	if len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	return onAllNodes(s, func(node int32) copiedEnds {
		o := s.observeAt(ctx, node, request{Copies: topics})
		if o != nil {
			return o.Copied
		}
		return nil
	})
}

func (s *Service) localCopies(topics []string) copiedEnds {
	v, all := s.opts.Store.View(), copiedEnds{}
	for _, name := range topics {
		t := v.Topics.Get(name)
		for index := range t.Partitions {
			p, ok := s.opts.Replicas.Get(peers.PartitionID{TopicID: t.ID, Index: index})
			if !ok {
				continue
			}
			if o, final := p.Mirror().Origin(); final && !o.Halted {
				if all[o.TopicID] == nil {
					all[o.TopicID] = map[int32]int64{}
				}
				all[o.TopicID][index] = o.Stable
			}
		}
	}
	return all
}

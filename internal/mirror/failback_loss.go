package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/config"
)

// logStarts are those of the partitions that one node has, by topic and index.
type logStarts map[string]map[int32]int64

// failbackLoss returns what this cluster's topics lose by following a primary that was promoted earlier. A mirror
// follows the log start. That is lasting only if the primary's settings explain it: it may also have been trimmed.
func (s *Service) failbackLoss(ctx context.Context, client *kgo.Client, v *cluster.View, primary source.Cluster) (all report.Loss, _ error) {
	brokers := s.opts.Replicas.Configs(v)
	before := losses.State{Brokers: brokers, Topics: map[string]losses.Settings{}}
	after := losses.State{Brokers: brokers, Topics: map[string]losses.Settings{}}
	for _, t := range primary.Topics {
		if here, exists := v.Topics.Lookup(t.Name); exists {
			before.Topics[t.Name], after.Topics[t.Name] = here.Config, t.Config
		}
	}
	topics := slices.Sorted(maps.Keys(before.Topics))
	deleted, err := s.deletedAt(ctx, client, topics)
	for _, l := range losses.Between(before, after) {
		if l.Kind.Destroys() && config.Mirrored(l.Setting) {
			e := lostBy(l)
			e.Lasting, e.Message = deleted[l.Name] > 0 || l.Compacts, "at the former primary, "+e.Message
			e.Protected = l.Protected
			all = append(all, e)
		}
	}
	for _, topic := range topics {
		if n := deleted[topic]; n > 0 {
			all = append(all, report.Lost{Kind: report.LostRecords, Topics: []string{topic}, Count: n,
				Lasting: slices.ContainsFunc(all, func(e report.Lost) bool { return e.Topics[0] == topic }),
				Message: fmt.Sprintf("the former primary will delete %d offsets of topic %s that this cluster no longer has; if you need them, back it up before you go ahead", n, topic)})
		}
	}
	return all, err
}

// deletedAt counts, for each topic, the offsets from the local log start to the other cluster's.
func (s *Service) deletedAt(ctx context.Context, client *kgo.Client, topics []string) (map[string]int64, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	there, err := kadm.NewClient(client).ListStartOffsets(ctx, topics...)
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	nodes := onAllNodes(s, func(node int32) logStarts {
		o := s.observeAt(ctx, node, request{Starts: topics})
		if o != nil {
			return o.Starts
		}
		return nil
	})
	deleted := map[string]int64{}
	there.Each(func(o kadm.ListedOffset) {
		var start int64 // an unknown one may be 0
		for _, led := range nodes {
			start = max(start, led[o.Topic][o.Partition])
		}
		deleted[o.Topic] += max(o.Offset-start, 0)
	})
	return deleted, err
}

func (s *Service) localStarts(topics []string) logStarts {
	v, all := s.opts.Store.View(), logStarts{}
	for _, name := range topics {
		t := v.Topics.Get(name)
		all[name] = map[int32]int64{}
		for index := range t.Partitions {
			if p, ok := s.opts.Replicas.Get(peers.PartitionID{TopicID: t.ID, Index: index}); ok {
				offsets, _ := p.Offsets()
				all[name][index] = offsets.Start
			}
		}
	}
	return all
}

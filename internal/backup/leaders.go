package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/model/config"
)

const (
	// DefaultLeaderWait is how long a backup waits for a partition's leader before it goes
	// on without that partition.
	DefaultLeaderWait = 15 * time.Second
	askTimeout        = 10 * time.Second

	offsetsTopic = "__consumer_offsets"

	listLatest, listEarliest, listMaxTimestamp, listEarliestLocal = -1, -2, -3, -4
)

type topicPartition struct {
	topic string
	index int32
}

// leadership is the leader of a partition, -1 for none, and its epoch.
type leadership struct{ node, epoch int32 }

// leaderships asks a node for the leaders of all partitions of some topics. Topics that do
// not exist have none.
func (s *source) leaderships(ctx context.Context, topics ...string) (map[topicPartition]leadership, error) {
	nodes, err := s.adm.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	if len(nodes) == 0 {
		return nil, errors.New("no node is known")
	}
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, t)
	}
	// Of a node, since the client may tell what it was told before; of any, since some
	// may be down.
	answer, err := req.RequestWith(ctx, s.broker(nodes[rand.IntN(len(nodes))].NodeID))
	if err != nil {
		return nil, err
	}
	all := make(map[topicPartition]leadership)
	for _, t := range answer.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, err
		}
		for _, p := range t.Partitions {
			all[topicPartition{*t.Topic, p.Partition}] = leadership{p.Leader, p.LeaderEpoch}
		}
	}
	return all, nil
}

// span is where a partition begins and ends, as its leader in an epoch has said.
type span struct {
	start, end int64
	epoch      int32
}

// ranges asks the leaders where the partitions of some topics begin and end. Partitions for
// which none has answered after leaderWait are left out.
func (s *source) ranges(ctx context.Context, topics []Topic, leaderWait time.Duration) (map[topicPartition]span, error) {
	all := make(map[topicPartition]span)
	for _, some := range schemasLast(topics) {
		found, err := s.rangesAtOnce(ctx, some, leaderWait)
		if maps.Copy(all, found); err != nil {
			return all, err
		}
	}
	return all, nil
}

// schemasLast splits off the schema registry's topic. Read after the others, it has the schemas of all their records.
func schemasLast(topics []Topic) (split [2][]Topic) {
	for _, t := range topics {
		if t.Name == config.SchemasTopic {
			split[1] = append(split[1], t)
		} else {
			split[0] = append(split[0], t)
		}
	}
	return split
}

func (s *source) rangesAtOnce(ctx context.Context, topics []Topic, leaderWait time.Duration) (map[topicPartition]span, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	var names []string
	total := 0
	for _, t := range topics {
		names, total = append(names, t.Name), total+len(t.Partitions)
	}
	found := make(map[topicPartition]span, total)
	until := time.Now().Add(leaderWait)
	err := retry(ctx, func() error {
		leaders, err := s.leaderships(ctx, names...)
		if err != nil {
			return err
		}
		byNode := make(map[int32][]topicPartition)
		for _, t := range topics {
			for i := range t.Partitions {
				tp := topicPartition{t.Name, int32(i)}
				l, exists := leaders[tp]
				if _, done := found[tp]; !done && exists && l.node >= 0 {
					byNode[l.node] = append(byNode[l.node], tp)
				}
			}
		}
		var mu sync.Mutex
		var wg sync.WaitGroup
		for node, led := range byNode {
			wg.Go(func() {
				ends, starts := s.listOffsets(ctx, node, led, listLatest), s.listOffsets(ctx, node, led, listEarliest)
				mu.Lock()
				defer mu.Unlock()
				for tp, end := range ends {
					if start, ok := starts[tp]; ok {
						found[tp] = span{min(start.Offset, end.Offset), end.Offset, end.LeaderEpoch}
					}
				}
			})
		}
		wg.Wait()
		if len(found) < total && time.Now().Before(until) {
			return kerr.LeaderNotAvailable
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, fmt.Errorf("list the partitions' offsets: %w", err)
	}
	return found, nil
}

// listOffsets returns the offsets that a node tells of its partitions, and none if it does
// not answer.
func (s *source) listOffsets(ctx context.Context, node int32, led []topicPartition, timestamp int64) map[topicPartition]kmsg.ListOffsetsResponseTopicPartition {
	req := kmsg.NewPtrListOffsetsRequest()
	for _, tp := range led {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != tp.topic {
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = tp.topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = tp.index, timestamp
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	ctx, cancel := dial.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := req.RequestWith(ctx, s.broker(node))
	if err != nil {
		return nil
	}
	offsets := make(map[topicPartition]kmsg.ListOffsetsResponseTopicPartition)
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.Offset >= 0 {
				offsets[topicPartition{t.Topic, p.Partition}] = p
			}
		}
	}
	return offsets
}

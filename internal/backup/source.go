package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/record"
)

const (
	// patience is how long a cluster may give no answer about a partition: elections
	// and restarts of nodes are waited for.
	patience   = 2 * time.Minute
	retryAfter = 200 * time.Millisecond
	fetchBytes = 4 << 20
	fetchWait  = 500 // ms
)

// source reads record batches as the cluster has them, through the Kafka protocol.
type source struct {
	client *kgo.Client
	adm    *kadm.Client
	broker func(node int32) kmsg.Requestor

	mu      sync.Mutex
	leaders map[string]map[int32]int32
}

func newSource(client *kgo.Client) *source {
	return &source{
		client: client, adm: kadm.NewClient(client), broker: func(node int32) kmsg.Requestor { return client.Broker(int(node)) },
		leaders: make(map[string]map[int32]int32),
	}
}

// topics lists those with the names, or all. It asks a node: what the client was told a
// moment ago lacks topics that were made since.
func (s *source) topics(ctx context.Context, names ...string) (kadm.TopicDetails, error) {
	return s.adm.ListTopics(kadm.WithAuthorizedOps(ctx), names...) // which the client doesn't keep
}

// errOutOfRange: the offset is below the log start, or above the end.
var errOutOfRange = errors.New("offset out of range")

// fetch returns whole batches from the one that holds offset on, or behind it, and the
// log start and the high watermark. It waits for leaders.
func (s *source) fetch(ctx context.Context, topic, topicID string, partition int32, offset int64) (data []byte, start, end int64, err error) {
	until := time.Now().Add(patience)
	for {
		data, start, end, err = s.fetchOnce(ctx, topic, topicID, partition, offset)
		if !clientutil.Retriable(err) || errors.Is(err, errOutOfRange) || ctx.Err() != nil || time.Now().After(until) {
			return data, start, end, err
		}
		s.forget(topic)
		if err := pace.Sleep(ctx, retryAfter); err != nil {
			return nil, 0, 0, err
		}
	}
}

func (s *source) fetchOnce(ctx context.Context, topic, topicID string, partition int32, offset int64) (data []byte, start, end int64, err error) {
	answer, err := s.ask(ctx, topic, topicID, partition, fetchBytes, offset)
	if err != nil {
		return nil, 0, 0, err
	}
	r := answer[0]
	switch err := kerr.ErrorForCode(r.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange):
		start, end, err := s.bounds(ctx, topic, partition)
		if err != nil {
			return nil, 0, 0, err
		}
		return nil, start, end, fmt.Errorf("offset %d: %w, from %d to %d", offset, errOutOfRange, start, end)
	case errors.Is(err, kerr.KafkaStorageError):
		return nil, 0, 0, fmt.Errorf("offset %d cannot be read from a disk or from tiered storage; see raftsman cluster health: %w", offset, err)
	case err != nil:
		return nil, 0, 0, err
	}
	return r.RecordBatches, r.LogStartOffset, r.HighWatermark, nil
}

// ask fetches from a partition's leader, from each of the offsets.
func (s *source) ask(ctx context.Context, topic, topicID string, partition, maxBytes int32, offsets ...int64) ([]kmsg.FetchResponseTopicPartition, error) {
	leader, err := s.leader(ctx, topic, partition)
	if err != nil {
		return nil, err
	}
	id, err := uuid.Parse(topicID)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = fetchWait, 1, maxBytes, -1
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID = topic, id
	for _, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, maxBytes
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	answer, err := req.RequestWith(ctx, s.broker(leader))
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return nil, err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != len(offsets) {
		return nil, fmt.Errorf("asked for a partition from %d offsets, got %d topics", len(offsets), len(answer.Topics))
	}
	return answer.Topics[0].Partitions, nil
}

// restoring says whether a topic is being filled from a backup. Its leaders know, and tell
// nothing of its producers then. The same responses say whether it is mirrored.
func (s *source) restoring(ctx context.Context, t Topic, m *Manifest) (yes, mirrored bool, err error) {
	const atOnce = 16 // there may be 100,000 producers in each
	for first := 0; first < len(t.Partitions); first += atOnce {
		asked := make(kadm.TopicsSet)
		for i := first; i < min(first+atOnce, len(t.Partitions)); i++ {
			if _, missing := m.missing(t.Name, int32(i)); !missing {
				asked.Add(t.Name, int32(i))
			}
		}
		if len(asked) == 0 {
			continue
		}
		var some bool
		if yes, some, err = s.refilling(ctx, asked); yes || err != nil {
			break
		}
		mirrored = mirrored || some
	}
	return yes, mirrored, err
}

func (s *source) refilling(ctx context.Context, asked kadm.TopicsSet) (yes, mirrored bool, err error) {
	err = retry(ctx, func() error {
		topics, err := s.adm.DescribeProducers(ctx, asked)
		for _, p := range topics.SortedPartitions() {
			if errors.Is(p.Err, kerr.NotEnoughReplicas) {
				yes = true
				return nil
			}
			mirrored, err = mirrored || clientutil.Mirrored(p), errors.Join(err, p.Err)
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("ask whether topic %s is being restored: %w", asked.Topics()[0], err)
	}
	return yes, mirrored, err
}

// offsets returns what groups have committed, by group. Offsets in open transactions do not count.
func (s *source) offsets(ctx context.Context, groups []string) (map[string]kadm.OffsetResponses, error) {
	const perRequest = 1000
	all := make(map[string]kadm.OffsetResponses, len(groups))
	for left := range slices.Chunk(groups, perRequest) {
		err := retry(ctx, func() (err error) {
			fetched := s.adm.FetchManyOffsets(ctx, left...)
			left = slices.DeleteFunc(slices.Clone(left), func(group string) bool {
				g, answered := fetched[group]
				failed := cmp.Or(g.Err, g.Fetched.Error())
				if errors.Is(failed, kerr.GroupIDNotFound) { // deleted since it was listed
					return true
				}
				if !answered {
					failed = kerr.CoordinatorNotAvailable
				}
				if failed != nil {
					err = fmt.Errorf("get the offsets of group %s: %w", group, failed)
				}
				all[group] = g.Fetched
				return failed == nil
			})
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// bounds are the log start and the high watermark.
func (s *source) bounds(ctx context.Context, topic string, partition int32) (start, end int64, err error) {
	starts, err := s.adm.ListStartOffsets(ctx, topic)
	if err != nil {
		return 0, 0, err
	}
	ends, err := s.adm.ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, 0, err
	}
	low, _ := starts.Lookup(topic, partition)
	high, ok := ends.Lookup(topic, partition)
	if err := errors.Join(low.Err, high.Err); err != nil || !ok {
		return 0, 0, errors.Join(errors.New("no node reported the partition's offsets"), err)
	}
	return low.Offset, high.Offset, nil
}

// leader asks for the leaders of a topic when they are not known.
func (s *source) leader(ctx context.Context, topic string, partition int32) (int32, error) {
	s.mu.Lock()
	leader, ok := s.leaders[topic][partition]
	s.mu.Unlock()
	if ok {
		return leader, nil
	}
	m, err := s.adm.Metadata(ctx, topic)
	if err != nil {
		return 0, err
	}
	t := m.Topics[topic]
	if t.Err != nil {
		return 0, t.Err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	known := make(map[int32]int32)
	for _, p := range t.Partitions {
		if p.Err == nil && p.Leader >= 0 {
			known[p.Partition] = p.Leader
		}
	}
	s.leaders[topic] = known
	if leader, ok = known[partition]; !ok {
		return 0, kerr.LeaderNotAvailable
	}
	return leader, nil
}

func (s *source) forget(topic string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.leaders, topic)
}

// holds says whether the cluster has the last batch of an object, as it was, and where
// the log starts; it has not if that is behind it. Without epochs another leader may
// have written it.
func (s *source) holds(ctx context.Context, topic, topicID string, partition int32, o Object, epochs bool) (same bool, start int64, err error) {
	data, start, err := s.awaitBatches(ctx, topic, topicID, partition, o.Next-1)
	if errors.Is(err, errOutOfRange) {
		return false, start, nil
	}
	if err != nil || len(data) == 0 {
		return false, start, err
	}
	b, _, err := record.NextBatch(data)
	if err != nil {
		return false, start, err
	}
	have := lastBatch(b)
	if !epochs {
		have.Epoch = o.Last.Epoch
	}
	return have == o.Last, start, nil
}

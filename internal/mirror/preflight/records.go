package preflight

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/model/record"
)

// Limits of the sample, which keep a validation light on the source.
const (
	sampleBytes    = 256 << 20 // in all
	sampleWidth    = 64        // partitions of a request
	partitionBytes = 32 << 10  // the first partition of a response gets a whole batch anyway
)

// A logStart is where a partition is sampled.
type logStart struct {
	topic         *topic
	index, leader int32
	offset        int64
}

// A sample reads the first batch of each partition, where old message formats would be.
type sample struct {
	*inspection
	bytes, checked atomic.Int64
	reported       sync.Map // topic names; each gets one finding
}

func (in *inspection) checkRecords(ctx context.Context) error {
	if len(in.topics) == 0 {
		return nil // no names would mean all topics
	}
	var names []string
	for _, t := range in.topics {
		names = append(names, t.name)
	}
	details, err := in.admin.ListTopics(ctx, names...)
	if err != nil {
		return err
	}
	offsets, _ := in.admin.ListStartOffsets(ctx, names...) // partitions without an offset count as unchecked
	byLeader, all := make(map[int32][]logStart), 0
	for _, t := range in.topics {
		all += t.partitions
		for index, p := range details[t.name].Partitions {
			if o, ok := offsets.Lookup(t.name, index); ok && o.Err == nil && p.Leader >= 0 {
				byLeader[p.Leader] = append(byLeader[p.Leader], logStart{t, index, p.Leader, o.Offset})
			}
		}
	}
	s := sample{inspection: in}
	var reading sync.WaitGroup
	for _, starts := range byLeader {
		slices.SortStableFunc(starts, func(a, b logStart) int { return cmp.Compare(a.index, b.index) }) // every topic gets a turn
		reading.Go(func() { s.read(ctx, details, starts) })
	}
	reading.Wait()
	if checked := int(s.checked.Load()); checked < all {
		return fmt.Errorf("%d of %d partitions were unavailable, or beyond the sample's limits of time and size", all-checked, all)
	}
	return nil
}

// read samples the partitions of one broker, until a request fails.
func (s *sample) read(ctx context.Context, details kadm.TopicDetails, starts []logStart) {
	type key struct {
		topic [16]byte
		index int32
	}
	for len(starts) > 0 && s.bytes.Load() < sampleBytes {
		asked := starts[:min(len(starts), sampleWidth)]
		req := kmsg.NewPtrFetchRequest()
		req.SessionEpoch, req.MinBytes, req.MaxWaitMillis, req.MaxBytes = -1, 1, 10, sampleWidth*partitionBytes
		for _, at := range asked {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.index, at.offset, partitionBytes
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: at.topic.name, TopicID: details[at.topic.name].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}})
		}
		resp, err := req.RequestWith(ctx, s.client.Broker(int(asked[0].leader)))
		if err != nil {
			return
		}
		got := make(map[key]kmsg.FetchResponseTopicPartition)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				got[key{t.TopicID, p.Partition}] = p
				s.bytes.Add(int64(len(p.RecordBatches)))
			}
		}
		var again []logStart
		for i, at := range asked {
			if p, ok := got[key{details[at.topic.name].ID, at.index}]; ok && s.judge(at, p) {
				s.checked.Add(1)
			} else if ok && i > 0 && p.ErrorCode == 0 {
				again = append(again, at) // its batch did not fit
			}
		}
		starts = starts[len(asked)-len(again):]
		copy(starts, again)
	}
}

// judge records what a partition's response shows, and returns false if it shows nothing.
func (s *sample) judge(at logStart, p kmsg.FetchResponseTopicPartition) bool {
	fail := func(code, format string, args ...any) {
		if _, known := s.reported.LoadOrStore(at.topic.name, true); !known {
			s.addf(report.Error, code, at.topic.name, format, args...)
		}
	}
	switch b := record.Batch(p.RecordBatches); {
	case p.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		fail("read-denied", "the mirror's user may not read it; allow read on the topic at the source")
	case p.ErrorCode != 0:
		return false
	case len(b) <= record.AssignedLen:
		return p.HighWatermark <= at.offset
	case b.Magic() < 2:
		fail("old-message-format", "partition %d starts with a message format from before Kafka 0.11, and would halt; delete those records at the source, or copy the topic with another tool", at.index)
	case b.Size() > int64(s.LargestBatch):
		fail("batch-too-large", "partition %d starts with a batch of %d bytes, and this cluster stores at most %d; raise --wal-file-size on all nodes", at.index, b.Size(), s.LargestBatch)
	}
	return true
}

package clientutil

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagTiers is a tagged field of a partition in ListOffsets, which already reaches each leader, passes
// through gateways and needs Describe on the topic. It is empty in a request. The response for a tiered
// partition then has the fields of PartitionTiers, big endian. Readers ignore any bytes after them.
const tagTiers = 10000

// TierSizes are the sizes of a tiered partition or topic. A segment can be both local and remote.
type TierSizes struct {
	LocalBytes  int64 `json:"local_bytes"` // of the leader's replica
	RemoteBytes int64 `json:"remote_bytes"`
	// LagBytes are the segments that are due for upload, and LagSeconds is how long the oldest has waited.
	LagBytes   int64 `json:"upload_lag_bytes"`
	LagSeconds int64 `json:"upload_lag_seconds"`
}

// PartitionTiers says where a partition's records are.
type PartitionTiers struct {
	LocalStart int64 `json:"local_start"` // earlier records are only in the store
	RemoteEnd  int64 `json:"remote_end"`  // the first offset that is not in the store
	TierSizes
}

// TopicTiers adds up a topic's partitions.
type TopicTiers struct {
	TierSizes
	Unknown int `json:"unknown_partitions"` // left out, because their leaders did not respond
}

// WantsTiers reports whether a request asks for PartitionTiers.
func WantsTiers(p *kmsg.ListOffsetsRequestTopicPartition) bool {
	return hasTag(&p.UnknownTags, tagTiers)
}

func askStorage(partition int32) kmsg.ListOffsetsRequestTopicPartition {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, -2 // the log start
	p.UnknownTags.Set(tagTiers, nil)
	return p
}

func hasTag(tags *kmsg.Tags, want uint32) bool {
	_, found := tagValue(tags, want)
	return found
}

func tagValue(tags *kmsg.Tags, want uint32) (value []byte, found bool) {
	tags.Each(func(tag uint32, b []byte) {
		if tag == want {
			value, found = b, true
		}
	})
	return value, found
}

// AddTo puts t into a response.
func (t PartitionTiers) AddTo(p *kmsg.ListOffsetsResponseTopicPartition) {
	b, _ := binary.Append(nil, binary.BigEndian, t) // its size is fixed
	p.UnknownTags.Set(tagTiers, b)
}

func tiersOf(p *kmsg.ListOffsetsResponseTopicPartition) (found *PartitionTiers) {
	p.UnknownTags.Each(func(tag uint32, b []byte) {
		var t PartitionTiers
		if _, err := binary.Decode(b, binary.BigEndian, &t); tag == tagTiers && err == nil {
			found = &t
		}
	})
	return found
}

// DescribeStorage asks the leaders of a topic's partitions. sum and each are nil if none says that it is tiered.
// mirrored is true if any says that it is mirrored and not yet promoted.
func DescribeStorage(ctx context.Context, client *kgo.Client, topic kadm.TopicDetail) (sum *TopicTiers, each map[int32]*PartitionTiers, mirrored bool) {
	asked := kmsg.ListOffsetsRequestTopic{Topic: topic.Topic}
	for index, detail := range topic.Partitions {
		if detail.Leader >= 0 {
			asked.Partitions = append(asked.Partitions, askStorage(index))
		}
	}
	if len(asked.Partitions) == 0 {
		return nil, nil, false
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = append(req.Topics, asked)
	var answers []kmsg.ListOffsetsResponseTopicPartition
	for _, shard := range client.RequestSharded(ctx, req) {
		if resp, ok := shard.Resp.(*kmsg.ListOffsetsResponse); ok && shard.Err == nil && len(resp.Topics) == 1 {
			answers = append(answers, resp.Topics[0].Partitions...)
		}
	}
	sum, each = sumTiers(answers, len(topic.Partitions))
	return sum, each, slices.ContainsFunc(answers, markedMirrored)
}

func sumTiers(answers []kmsg.ListOffsetsResponseTopicPartition, partitions int) (*TopicTiers, map[int32]*PartitionTiers) {
	sum, each := &TopicTiers{Unknown: partitions}, make(map[int32]*PartitionTiers)
	for _, p := range answers {
		if p.ErrorCode != 0 {
			continue
		}
		sum.Unknown--
		if t := tiersOf(&p); t != nil {
			each[p.Partition] = t
			sum.TierSizes = TierSizes{sum.LocalBytes + t.LocalBytes, sum.RemoteBytes + t.RemoteBytes, sum.LagBytes + t.LagBytes, max(sum.LagSeconds, t.LagSeconds)}
		}
	}
	if len(each) == 0 {
		return nil, nil
	}
	return sum, each
}

package clientutil

import (
	"context"
	"slices"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicTiers adds up a topic's partitions.
type TopicTiers struct {
	tagged.TierSizes
	Unknown int `json:"unknown_partitions"` // left out, because their leaders did not respond
}

func askStorage(partition int32) kmsg.ListOffsetsRequestTopicPartition {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, -2 // the log start
	tagged.WantTiers.Mark(&p)
	return p
}

// DescribeStorage asks the leaders of a topic's partitions. sum and each are nil if none says that it is tiered.
// mirrored is true if any says that it is mirrored and not yet promoted.
func DescribeStorage(ctx context.Context, client *kgo.Client, topic kadm.TopicDetail) (sum *TopicTiers, each map[int32]*tagged.PartitionTiers, mirrored bool) {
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

func sumTiers(answers []kmsg.ListOffsetsResponseTopicPartition, partitions int) (*TopicTiers, map[int32]*tagged.PartitionTiers) {
	sum, each := &TopicTiers{Unknown: partitions}, make(map[int32]*tagged.PartitionTiers)
	for _, p := range answers {
		if p.ErrorCode != 0 {
			continue
		}
		sum.Unknown--
		tiers, ok := tagged.Tiers.Get(&p)
		if !ok {
			continue
		}
		each[p.Partition] = &tiers
		sum.LocalBytes += tiers.LocalBytes
		sum.RemoteBytes += tiers.RemoteBytes
		sum.LagBytes += tiers.LagBytes
		sum.LagSeconds = max(sum.LagSeconds, tiers.LagSeconds)
	}
	if len(each) == 0 {
		return nil, nil
	}
	return sum, each
}

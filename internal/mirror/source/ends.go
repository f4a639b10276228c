package source

import (
	"context"
	"slices"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Ends has high watermarks by topic and partition. An unknown one is -1.
type Ends map[string][]int64

// Of returns a partition's high watermark, if it is known.
func (e Ends) Of(topic string, partition int32) (end int64, known bool) {
	if ends := e[topic]; partition >= 0 && int(partition) < len(ends) {
		return ends[partition], ends[partition] >= 0
	}
	return -1, false
}

// ListEnds asks the leaders of all partitions of the topics.
func ListEnds(ctx context.Context, client *kgo.Client, topics []Topic) Ends {
	return ListOrigins(ctx, client, topics, nil)
}

// ListOrigins is ListEnds that also gives found, unless it is nil, each partition's tagged.Origin.
func ListOrigins(ctx context.Context, client *kgo.Client, topics []Topic, found func(topic string, index int32, origin []byte)) Ends {
	if len(topics) == 0 {
		return nil
	}
	ends, req := Ends{}, kmsg.NewPtrListOffsetsRequest()
	for _, t := range topics {
		ends[t.Name] = slices.Repeat([]int64{-1}, int(t.Partitions))
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Name}
		for index := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: index, CurrentLeaderEpoch: -1, Timestamp: -1})
			if found != nil {
				tagged.WantOrigin.Mark(&topic.Partitions[index])
			}
		}
		req.Topics = append(req.Topics, topic)
	}
	for _, shard := range client.RequestSharded(ctx, req) {
		resp, ok := shard.Resp.(*kmsg.ListOffsetsResponse)
		if !ok || shard.Err != nil {
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Partition >= 0 && int(p.Partition) < len(ends[t.Topic]) {
					ends[t.Topic][p.Partition] = p.Offset
					if found != nil {
						origin, _ := tagged.Origin.Get(&p)
						found(t.Topic, p.Partition, origin)
					}
				}
			}
		}
	}
	return ends
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// AlterShareGroupOffsets (key 91), version 0 (KIP-932)
//
// The group is created if it is missing, and must have no members. Each partition forgets its deliveries.
// After offset -1, share.auto.offset.reset applies again. A restore adds the finished offsets in a tagged field.

func (s *controlServer) alterShareGroupOffsets(_ context.Context, x *exchange, req *kmsg.AlterShareGroupOffsetsRequest) {
	if clientutil.IsRedrive(req) {
		s.redrive(x, req)
		return
	}
	c := s.newShareOffsetsCall(x, req, req.GroupID)
	for _, t := range req.Topics {
		add := c.topic(t.Topic)
		for _, p := range t.Partitions {
			add(p.Partition, p.StartOffset, clientutil.FinishedOf(&p.UnknownTags))
		}
	}
	c.send(func(got *group.ShareOffsetsResponse) {
		resp := &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: got.ErrorCode, ErrorMessage: got.ErrorMessage}
		defer x.reply(resp)
		if got.ErrorCode != 0 {
			return
		}
		for _, t := range req.Topics {
			topic := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: c.ids[t.Topic]}
			for _, p := range t.Partitions {
				r := c.results[topicPartition{t.Topic, p.Partition}]
				topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: r.Code, ErrorMessage: shareResultMessage(r)})
			}
			resp.Topics = append(resp.Topics, topic)
		}
	})
}

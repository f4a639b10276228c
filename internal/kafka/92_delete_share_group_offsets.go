package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// DeleteShareGroupOffsets (key 92), version 0 (KIP-932)
//
// The group must have no members. The request fails as a whole if a partition is unavailable, or has
// records that wait for the dead-letter topic.

func (s *controlServer) deleteShareGroupOffsets(_ context.Context, x *exchange, req *kmsg.DeleteShareGroupOffsetsRequest) {
	c := s.newShareOffsetsCall(x, req, req.GroupID)
	for _, t := range req.Topics {
		c.topic(t.Topic)(0, 0, "") // partition 0 stands for its topic
	}
	c.send(func(got *group.ShareOffsetsResponse) {
		resp := &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: got.ErrorCode, ErrorMessage: got.ErrorMessage}
		defer x.reply(resp)
		if got.ErrorCode != 0 {
			return
		}
		byTopic := map[string]group.ShareResult{}
		for _, p := range got.Partitions {
			if byTopic[p.Topic].Code == 0 {
				byTopic[p.Topic] = p.Result
			}
		}
		for _, t := range req.Topics {
			r, had := byTopic[t.Topic]
			if first := c.results[topicPartition{t.Topic, 0}]; first.Code != 0 {
				r = first
			} else if !had {
				r.Code, r.Message = kerr.UnknownTopicOrPartition.Code, "The share group has no offsets in this topic."
				delete(c.ids, t.Topic)
			}
			resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: c.ids[t.Topic], ErrorCode: r.Code, ErrorMessage: shareResultMessage(r)})
		}
	})
}

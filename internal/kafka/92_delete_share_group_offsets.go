package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DeleteShareGroupOffsets (key 92) (KIP-932)
//
// The group must have no members. The request fails as a whole if a partition is unavailable, or has
// records that wait for the dead-letter topic.
var deleteShareGroupOffsetsAPI = declaration{
	handler:  asynchronous((*controlServer).deleteShareGroupOffsets),
	versions: versions(0, 0),
	shape:    mustShape("s [{ s }]"),
	area:     shareGroupsArea,
	rule:     rule{group: auth.Delete, topic: auth.Read},
	audit:    audited(auditDeleteShareGroupOffsets),
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.DeleteShareGroupOffsetsRequest) string { return req.GroupID }),
		errorCode: leadingCode(0),
	},
	refusal:  refusedBy(refuseDeleteShareGroupOffsets),
	confirm:  confirmLeader,
	minority: respondsAsUsual,
}

func (s *controlServer) deleteShareGroupOffsets(_ context.Context, x *exchange, req *kmsg.DeleteShareGroupOffsetsRequest) {
	c := s.newShareOffsetsCall(x, req, req.GroupID)
	for _, t := range req.Topics {
		addPartition := c.topic(t.Topic)
		addPartition(0, 0, "") // partition 0 stands for its topic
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
				r.Code = kerr.UnknownTopicOrPartition.Code
				r.Message = "The share group has no offsets in this topic."
				delete(c.ids, t.Topic)
			}
			resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: c.ids[t.Topic], ErrorCode: r.Code, ErrorMessage: shareResultMessage(r)})
		}
	})
}

func auditDeleteShareGroupOffsets(x *exchange, req *kmsg.DeleteShareGroupOffsetsRequest, resp *kmsg.DeleteShareGroupOffsetsResponse) {
	resource := auth.Group(req.GroupID)
	if len(resp.Topics) == 0 {
		x.auditf(resource, resp.ErrorCode, "")
	}
	for _, t := range resp.Topics {
		x.auditf(resource, t.ErrorCode, "%s", t.Topic)
	}
}

func refuseDeleteShareGroupOffsets(_ *kmsg.DeleteShareGroupOffsetsRequest, code int16) *kmsg.DeleteShareGroupOffsetsResponse {
	return &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: code}
}

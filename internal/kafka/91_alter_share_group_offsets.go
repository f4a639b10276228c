package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// AlterShareGroupOffsets (key 91) (KIP-932)
//
// The group is created if it is missing, and must have no members. Each partition forgets its deliveries.
// After offset -1, share.auto.offset.reset applies again. A restore adds the finished offsets in a tagged field.
var alterShareGroupOffsetsAPI = declaration{
	handler:  asynchronous((*controlServer).alterShareGroupOffsets),
	versions: versions(0, 0),
	shape:    mustShape("s [{ s [{ 4 8 }] }]"),
	area:     shareGroupsArea,
	rule:     rule{group: auth.Read, topic: auth.Read},
	audit:    audited(auditAlterShareGroupOffsets),
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.AlterShareGroupOffsetsRequest) string { return req.GroupID }),
		errorCode: leadingCode(0),
	},
	refusal:  refusedBy(refuseAlterShareGroupOffsets),
	confirm:  confirmLeader,
	minority: respondsAsUsual,
}

func (s *controlServer) alterShareGroupOffsets(_ context.Context, x *exchange, req *kmsg.AlterShareGroupOffsetsRequest) {
	if tagged.RedriveRequest.In(req) {
		s.redrive(x, req)
		return
	}
	c := s.newShareOffsetsCall(x, req, req.GroupID)
	for _, t := range req.Topics {
		add := c.topic(t.Topic)
		for _, p := range t.Partitions {
			finished, _ := tagged.RestoredFinished.Get(&p)
			add(p.Partition, p.StartOffset, finished)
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

func auditAlterShareGroupOffsets(x *exchange, req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse) {
	resource := auth.Group(req.GroupID)
	if tagged.RedriveRequest.In(req) {
		auditRedrive(x, req, resp.ErrorCode)
		return
	}
	if len(resp.Topics) == 0 {
		x.auditf(resource, resp.ErrorCode, "")
	}
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			x.auditf(resource, p.ErrorCode, "%s/%d=%d", t.Topic, p.Partition, req.Topics[i].Partitions[j].StartOffset)
		}
	}
}

func refuseAlterShareGroupOffsets(_ *kmsg.AlterShareGroupOffsetsRequest, code int16) *kmsg.AlterShareGroupOffsetsResponse {
	return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: code}
}

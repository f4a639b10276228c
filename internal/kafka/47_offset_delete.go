package kafka

import (
	"cmp"
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetDelete (key 47)
//
// Offsets of topics that members are subscribed to stay: GROUP_SUBSCRIBED_TO_TOPIC.
var offsetDeleteAPI = declaration{
	handler:  asynchronous((*controlServer).offsetDelete),
	versions: versions(0, 0),
	shape:    mustShape("s [{ s [{ 4 }] }]"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Delete, topic: auth.Read},
	audit:    audited(auditOffsetDelete),
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.OffsetDeleteRequest) string { return req.Group }),
		errorCode: leadingCode(never),
	},
	refusal:  groupRefusal,
	confirm:  confirmLeader,
	minority: respondsAsUsual,
}

func (s *controlServer) offsetDelete(_ context.Context, x *exchange, req *kmsg.OffsetDeleteRequest) {
	known := *req
	known.Topics = nil
	codes := make(map[topicPartition]int16)
	for _, t := range req.Topics {
		info, err := s.groupTopic(x, false, t.Topic, [16]byte{})
		good := t
		good.Partitions = nil
		for _, p := range t.Partitions {
			if !partitionExists(&info, p.Partition) {
				codes[topicPartition{t.Topic, p.Partition}] = codeOf(cmp.Or(err, error(kerr.UnknownTopicOrPartition)))
				continue
			}
			good.Partitions = append(good.Partitions, p)
		}
		if len(good.Partitions) > 0 {
			known.Topics = append(known.Topics, good)
		}
	}
	s.coordinateWith(x, req.Group, &known, func(r kmsg.Response, err error) {
		resp := kmsg.NewPtrOffsetDeleteResponse()
		if err != nil {
			resp.ErrorCode = codeOf(err)
			x.reply(resp)
			return
		}
		got := r.(*kmsg.OffsetDeleteResponse)
		resp.ErrorCode = got.ErrorCode
		if got.ErrorCode != 0 {
			x.reply(resp)
			return
		}
		for _, t := range got.Topics {
			for _, p := range t.Partitions {
				codes[topicPartition{t.Topic, p.Partition}] = p.ErrorCode
			}
		}
		for _, t := range req.Topics {
			rt := kmsg.NewOffsetDeleteResponseTopic()
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := kmsg.NewOffsetDeleteResponseTopicPartition()
				rp.Partition = p.Partition
				rp.ErrorCode = codes[topicPartition{t.Topic, p.Partition}]
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		x.reply(resp)
	})
}

func auditOffsetDelete(x *exchange, req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			x.auditf(auth.Group(req.Group), p.ErrorCode, "%s/%d", t.Topic, p.Partition)
		}
	}
}

package kafka

import (
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetCommit (key 8)
//
//	1    generation and member; a timestamp that does not count, as in Kafka
//	2    retention time instead, until 4; it does not count either
//	6    leader epochs
//	7    static members
//	8    flexible
//	9    members of KIP-848 groups: STALE_MEMBER_EPOCH, GROUP_ID_NOT_FOUND
//	10   topic ids
//
// Partitions that do not exist are refused one by one; the coordinator stores the
// others all or none. Answered when they are committed.
var offsetCommitAPI = declaration{
	handler:  asynchronous((*controlServer).offsetCommit),
	versions: versions(1, 10),
	shape:    mustShape("s 4@1+ s@1+ s@7+ 8@2-4 [{ s@0-9 16@10+ [{ 4 8 8@1-1 4@6+ s }] }]"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Read, topic: auth.Read},
	audit:    auditedIf(mayBeReset, auditOffsetCommit),
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.OffsetCommitRequest) string { return req.Group }),
		errorCode: decodedCode(offsetCommitCode),
	},
	refusal:  groupRefusal,
	confirm:  trustLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4@3+ [{ s@0-9 16@10+ [{ 4 2 }] }]"),
}

func (s *controlServer) offsetCommit(_ context.Context, x *exchange, req *kmsg.OffsetCommitRequest) {
	s.commitOffsets(x, req, func(resp *kmsg.OffsetCommitResponse) { x.reply(resp) }, func(known *kmsg.OffsetCommitRequest, done func(kmsg.Response, error)) {
		s.backend.Coordinate(req.Group, x.groupClient(), known, done)
	})
}

// commitOffsets has store take the partitions that exist and are allowed, and replies for all.
func (s *controlServer) commitOffsets(x *exchange, req *kmsg.OffsetCommitRequest, reply func(*kmsg.OffsetCommitResponse),
	store func(*kmsg.OffsetCommitRequest, func(kmsg.Response, error)),
) {
	if err := x.group(req.Group); err != nil {
		reply(commitResponse(req, func(topicIDPartition) int16 { return codeOf(err) }))
		return
	}
	byID := req.Version >= 10
	refused := make(map[topicIDPartition]int16)
	known := *req
	known.Topics = nil
	for i := range req.Topics {
		t := &req.Topics[i]
		info, err := s.groupTopic(x, byID, t.Topic, t.TopicID)
		if byID {
			t.Topic = info.Name
		}
		good := *t
		good.Partitions = nil
		for _, p := range t.Partitions {
			switch {
			case err != nil:
				refused[idPartition(t.Topic, t.TopicID, p.Partition)] = codeOf(err)
			case !partitionExists(&info, p.Partition):
				refused[idPartition(t.Topic, t.TopicID, p.Partition)] = kerr.UnknownTopicOrPartition.Code
			default:
				good.Partitions = append(good.Partitions, p)
			}
		}
		if len(good.Partitions) > 0 {
			known.Topics = append(known.Topics, good)
		}
	}
	if len(known.Topics) == 0 {
		reply(commitResponse(req, func(at topicIDPartition) int16 { return refused[at] }))
		return
	}
	store(&known, func(resp kmsg.Response, err error) {
		if err != nil {
			s.partitionFailed(x, req.Group, err)
			code := codeOf(err)
			reply(commitResponse(req, func(at topicIDPartition) int16 {
				if c, bad := refused[at]; bad {
					return c
				}
				return code
			}))
			return
		}
		for _, t := range resp.(*kmsg.OffsetCommitResponse).Topics {
			for _, p := range t.Partitions {
				refused[idPartition(t.Topic, t.TopicID, p.Partition)] = p.ErrorCode
			}
		}
		reply(commitResponse(req, func(at topicIDPartition) int16 { return refused[at] }))
	})
}

// topicIDPartition is a partition as a request names it.
type topicIDPartition struct {
	topic string
	id    [16]byte
	index int32
}

func idPartition(topic string, id [16]byte, index int32) topicIDPartition {
	return topicIDPartition{topic, id, index}
}

// commitResponse answers for each partition of a request, in its order.
func commitResponse(req *kmsg.OffsetCommitRequest, code func(topicIDPartition) int16) *kmsg.OffsetCommitResponse {
	resp := kmsg.NewPtrOffsetCommitResponse()
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := kmsg.NewOffsetCommitResponseTopic()
		rt.Topic = t.Topic
		rt.TopicID = t.TopicID
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetCommitResponseTopicPartition()
			rp.Partition = p.Partition
			rp.ErrorCode = code(idPartition(t.Topic, t.TopicID, p.Partition))
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// offsetCommitCode returns the first error of a partition.
func offsetCommitCode(resp *kmsg.OffsetCommitResponse) int16 {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return p.ErrorCode
			}
		}
	}
	return 0
}

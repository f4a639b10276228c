package kafka

import (
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// OffsetForLeaderEpoch (key 23)
//
//	2    what librdkafka asks
//	3    replica id: -1 for consumers, ignored
//	4    flexible
//
// The highest epoch that is not above the one asked for, and where it ends;
// -1 and -1 when there is none.
var offsetForLeaderEpochAPI = declaration{
	handler:  asynchronous((*controlServer).offsetForLeaderEpoch),
	versions: versions(2, 4),
	shape:    mustShape("4@3+ [{ s [{ 4 4@2+ 4 }] }]"),
	area:     recordsArea,
	rule:     rule{topic: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4@2+ [{ s [{ 2 4 4@1+ 8 }] }]"),
}

func (s *controlServer) offsetForLeaderEpoch(ctx context.Context, x *exchange, req *kmsg.OffsetForLeaderEpochRequest) {
	var all []asked
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			all = append(all, asked{req.Topics[i].Topic, p.Partition, p.CurrentLeaderEpoch})
		}
	}
	s.onceSettled(ctx, x, all, func() { x.conn.wg.Go(func() { x.reply(s.epochEnds(x, req)) }) })
}

// epochEnds asks many partitions at once: each may have to ask its followers.
func (s *controlServer) epochEnds(x *exchange, req *kmsg.OffsetForLeaderEpochRequest) *kmsg.OffsetForLeaderEpochResponse {
	var ends []*epochEnd
	var asking errgroup.Group
	asking.SetLimit(100)
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			e := &epochEnd{}
			ends = append(ends, e)
			asking.Go(func() error {
				e.epoch, e.offset, e.err = s.epochEnd(x, req.Topics[i].Topic, p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch)
				return nil
			})
		}
	}
	_ = asking.Wait()
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			rp.Partition = p.Partition
			rp.LeaderEpoch = -1
			rp.EndOffset = -1
			end := ends[0]
			ends = ends[1:]
			if end.err == nil {
				rp.LeaderEpoch = end.epoch
				rp.EndOffset = end.offset
			}
			s.unexpected(x, t.Topic, end.err)
			rp.ErrorCode = codeOf(end.err)
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

type epochEnd struct {
	epoch  int32
	offset int64
	err    error
}

func (s *controlServer) epochEnd(x *exchange, topic string, index, current, epoch int32) (e int32, end int64, err error) {
	part, err := s.authorizedPartition(x, topic, index)
	if err != nil {
		return -1, -1, err
	}
	o, err := leading(part, current)
	if err == nil && epoch >= o.Epoch {
		err = part.Confirm() // or the client would take for lost what the next leader has
	}
	if err != nil {
		return -1, -1, err
	}
	return part.EpochEnd(epoch)
}

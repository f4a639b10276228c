package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeShareGroupOffsets (key 90) (KIP-932)
//
//	1    lag (KIP-1226)
//
// No topics (null) means all that the group has and the caller may describe. An unknown group, topic or
// partition has offset -1 and no error. So has a partition that refuses the group, with the reason as its
// message. The offsets come from the partitions' leaders, and are not older than the request.
// tagged.WantShareReport and tagged.WantFinished ask for more.
var describeShareGroupOffsetsAPI = declaration{
	handler:  asynchronous((*controlServer).describeShareGroupOffsets),
	versions: versions(0, 1),
	shape:    mustShape("[{ s [{ s [4] }] }]"),
	area:     shareGroupsArea,
	rule:     rule{group: auth.Describe, topic: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  refusedBy(refuseDescribeShareGroupOffsets),
	confirm:  confirmLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ s [{ s 16 [{ 4 8 4 8@1+ 2 s }] }] 2 s }]"),
}

func (s *controlServer) describeShareGroupOffsets(_ context.Context, x *exchange, req *kmsg.DescribeShareGroupOffsetsRequest) {
	whole := make(once[string])
	detailed := make(once[string])
	groups := slices.DeleteFunc(req.Groups, func(g kmsg.DescribeShareGroupOffsetsRequestGroup) bool {
		return g.Topics == nil && !whole.first(g.GroupID)
	})
	all := newGather(len(groups), func(groups []kmsg.DescribeShareGroupOffsetsResponseGroup) {
		x.reply(&kmsg.DescribeShareGroupOffsetsResponse{Groups: groups})
	})
	for i, g := range groups {
		c := s.newShareOffsetsCall(x, req, g.GroupID)
		c.req.All = g.Topics == nil
		c.req.Report = tagged.WantShareReport.In(&g)
		c.req.AsksFinished = tagged.WantFinished.In(&g) && detailed.first(g.GroupID)
		for _, t := range g.Topics {
			add := c.topic(t.Topic)
			for _, index := range t.Partitions {
				add(index, 0, "")
			}
		}
		c.send(func(got *group.ShareOffsetsResponse) {
			one := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID, ErrorCode: got.ErrorCode, ErrorMessage: got.ErrorMessage}
			if c.req.All || got.ErrorCode != 0 {
				g.Topics = x.visibleShareTopics(got.Partitions)
			}
			for _, t := range g.Topics {
				one.Topics = append(one.Topics, c.described(t))
			}
			all.settle(i, one)
		})
	}
}

// visibleShareTopics groups partitions that are ordered by topic.
func (x *exchange) visibleShareTopics(partitions []group.SharePartition) (topics []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) {
	for i, p := range partitions {
		if i == 0 || partitions[i-1].Topic != p.Topic {
			topics = append(topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: p.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.Index)
	}
	return slices.DeleteFunc(topics, func(t kmsg.DescribeShareGroupOffsetsRequestGroupTopic) bool { return !x.seesTopic(t.Topic) })
}

func (c *shareOffsetsCall) described(t kmsg.DescribeShareGroupOffsetsRequestGroupTopic) kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Topic, TopicID: c.ids[t.Topic]}
	for _, index := range t.Partitions {
		p := kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: index, StartOffset: -1, Lag: -1}
		if r := c.results[topicPartition{t.Topic, index}]; r.Found {
			p.StartOffset = r.Start
			p.Lag = r.Lag
			p.LeaderEpoch = r.LeaderEpoch
			if r.Report != nil {
				tagged.ShareReport.Set(&p, r.Report)
			}
			if finished := r.Finished.Within(&c.room, r.Start); finished != "" {
				tagged.Finished.Set(&p, finished)
			}
			if r.Reopens {
				tagged.Reopens.Mark(&p)
			}
		} else if r.Code != kerr.UnknownTopicOrPartition.Code {
			p.ErrorCode, p.ErrorMessage = r.Code, shareResultMessage(r)
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return topic
}

func refuseDescribeShareGroupOffsets(req *kmsg.DescribeShareGroupOffsetsRequest, code int16) *kmsg.DescribeShareGroupOffsetsResponse {
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	for _, g := range req.Groups {
		resp.Groups = append(resp.Groups, kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID, ErrorCode: code})
	}
	return resp
}

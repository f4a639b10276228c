package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ConsumerGroupDescribe (key 69) (KIP-848)
//
//	1    the protocol of each member
//
// A classic group is GROUP_ID_NOT_FOUND. A group is refused as a whole if it is assigned a topic
// that the caller may not describe.
var consumerGroupDescribeAPI = declaration{
	handler:  asynchronous((*controlServer).consumerGroupDescribe),
	versions: versions(0, 1),
	shape:    mustShape("[s] 1"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Describe, topic: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  groupRefusal,
	confirm:  confirmLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ 2 s s s 4 4 s [{ s s s 4 s s [s] s { [{ 16 s [4] }] } { [{ 16 s [4] }] } 1@1+ }] 4 }]"),
}

func (s *controlServer) consumerGroupDescribe(_ context.Context, x *exchange, req *kmsg.ConsumerGroupDescribeRequest) {
	names := distinct(req.Groups, func(name string) string { return name })
	all := newGather(len(names), func(groups []kmsg.ConsumerGroupDescribeResponseGroup) {
		resp := kmsg.NewPtrConsumerGroupDescribeResponse()
		resp.Groups = groups
		x.reply(resp)
	})
	for i, name := range names {
		one := *req
		one.Groups = []string{name}
		s.coordinateWith(x, name, &one, func(resp kmsg.Response, err error) {
			var g kmsg.ConsumerGroupDescribeResponseGroup
			if err == nil {
				g = resp.(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
				err = x.assignedTopics(g.Members)
			}
			if err != nil {
				g = kmsg.NewConsumerGroupDescribeResponseGroup()
				g.Group = name
				g.ErrorCode = codeOf(err)
				g.ErrorMessage = messageOf(err)
			}
			if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
				g.AuthorizedOperations = x.operations(auth.Group(name))
			}
			all.settle(i, g)
		})
	}
}

// assignedTopics authorizes the topics of a group's members. Its error names none of them.
func (x *exchange) assignedTopics(members []kmsg.ConsumerGroupDescribeResponseGroupMember) error {
	seen := make(once[string])
	for i := range members {
		for _, t := range slices.Concat(members[i].Assignment.TopicPartitions, members[i].TargetAssignment.TopicPartitions) {
			if seen.first(t.Topic) && x.topic(t.Topic) != nil {
				return backend.Errorf(kerr.TopicAuthorizationFailed, "The group is assigned topics that the client is not authorized to describe.")
			}
		}
	}
	return nil
}

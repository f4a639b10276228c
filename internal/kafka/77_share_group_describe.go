package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ShareGroupDescribe (key 77) (KIP-932)
//
// A group of another type is GROUP_ID_NOT_FOUND. A group is refused as a whole if it is assigned a
// topic that the caller may not describe.
var shareGroupDescribeAPI = declaration{
	handler:  asynchronous((*controlServer).shareGroupDescribe),
	versions: versions(1, 1),
	shape:    mustShape("[s] 1"),
	area:     shareGroupsArea,
	rule:     rule{group: auth.Describe, topic: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  groupRefusal,
	confirm:  confirmLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ 2 s s s 4 4 s [{ s s 4 s s [s] { [{ 16 s [4] }] } }] 4 }]"),
}

func (s *controlServer) shareGroupDescribe(_ context.Context, x *exchange, req *kmsg.ShareGroupDescribeRequest) {
	names := distinct(req.GroupIDs, func(name string) string { return name })
	all := newGather(len(names), func(groups []kmsg.ShareGroupDescribeResponseGroup) {
		x.reply(&kmsg.ShareGroupDescribeResponse{Groups: groups})
	})
	for i, name := range names {
		respond := func(resp kmsg.Response, err error) {
			var g kmsg.ShareGroupDescribeResponseGroup
			if err == nil {
				g = resp.(*kmsg.ShareGroupDescribeResponse).Groups[0]
				err = x.sharedTopics(g.Members)
			}
			if err != nil {
				g = kmsg.NewShareGroupDescribeResponseGroup()
				g.GroupID = name
				g.ErrorCode = codeOf(err)
				g.ErrorMessage = messageOf(err)
			}
			if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
				g.AuthorizedOperations = x.operations(auth.Group(name))
			}
			all.settle(i, g)
		}
		if err := s.admitShareGroup(x, name); err != nil {
			respond(nil, err)
		} else {
			s.toCoordinator(x, name, &kmsg.ShareGroupDescribeRequest{Version: req.Version, GroupIDs: []string{name}}, respond)
		}
	}
}

// sharedTopics authorizes the topics of a share group's members. Its error names none of them.
func (x *exchange) sharedTopics(members []kmsg.ShareGroupDescribeResponseGroupMember) error {
	seen := make(once[string])
	for i := range members {
		for _, t := range members[i].Assignment.TopicPartitions {
			if seen.first(t.Topic) && x.topic(t.Topic) != nil {
				return backend.Errorf(kerr.TopicAuthorizationFailed, "The group is assigned topics that the client is not authorized to describe.")
			}
		}
	}
	return nil
}

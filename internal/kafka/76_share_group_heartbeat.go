package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ShareGroupHeartbeat (key 76) (KIP-932)
//
// The sender must be allowed to describe every topic that it names. Below the feature level the API is
// advertised and refused: without it, librdkafka's share consumer waits for ever and reports nothing.
var shareGroupHeartbeatAPI = declaration{
	handler:  asynchronous((*controlServer).shareGroupHeartbeat),
	versions: versions(1, 1),
	shape:    mustShape("s s 4 s [s]"),
	area:     shareGroupsArea,
	rule:     rule{group: auth.Read, topic: auth.Describe},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.ShareGroupHeartbeatRequest) string { return req.GroupID }),
		errorCode: leadingCode(0),
	},
	refusal:  groupRefusal,
	confirm:  trustLeader,
	minority: respondsAsUsual,
}

var errShareGroups = backend.Errorf(kerr.UnsupportedVersion,
	"raftsman has no share groups below feature level %d: use a consumer group, or upgrade all nodes and run raftsman cluster level --raise", featurelevel.ShareGroups)

func (s *controlServer) shareGroupHeartbeat(_ context.Context, x *exchange, req *kmsg.ShareGroupHeartbeatRequest) {
	respond := func(resp kmsg.Response, err error) {
		if err != nil {
			resp = &kmsg.ShareGroupHeartbeatResponse{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)}
		}
		x.reply(resp)
	}
	err := s.admitShareGroup(x, req.GroupID)
	if err == nil && len(req.MemberID) > maxShareMemberID { // it could never fetch
		err = errShareMemberID
	}
	for i := 0; err == nil && i < len(req.SubscribedTopicNames); i++ {
		err = x.topic(req.SubscribedTopicNames[i])
	}
	if err != nil {
		respond(nil, err)
		return
	}
	s.toCoordinator(x, req.GroupID, req, respond)
}

// admitShareGroup checks the feature level, and authorizes a request for a group.
func (s *controlServer) admitShareGroup(x *exchange, name string) error {
	if !s.atLevel(featurelevel.ShareGroups) {
		return errShareGroups
	}
	return x.group(name)
}

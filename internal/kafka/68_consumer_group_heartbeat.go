package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ConsumerGroupHeartbeat (key 68) (KIP-848)
//
//	1    regular expressions; the client chooses its member id
//
// The sender must be allowed to describe every topic that it names. A regular expression matches
// only topics that it may describe.
var consumerGroupHeartbeatAPI = declaration{
	handler:  asynchronous((*controlServer).consumerGroupHeartbeat),
	versions: versions(0, 1),
	shape:    mustShape("s s 4 s s 4 [s] s@1+ s [{ 16 [4] }]"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Read, topic: auth.Describe},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.ConsumerGroupHeartbeatRequest) string { return req.Group }),
		errorCode: leadingCode(0),
	},
	refusal:  groupRefusal,
	confirm:  trustLeader,
	minority: respondsAsUsual,
}

func (s *controlServer) consumerGroupHeartbeat(_ context.Context, x *exchange, req *kmsg.ConsumerGroupHeartbeatRequest) {
	refuse := func(err error) {
		resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		x.reply(resp)
	}
	if err := s.admitHeartbeat(x, req); err != nil {
		refuse(err)
		return
	}
	heartbeat := group.ConsumerHeartbeat{ConsumerGroupHeartbeatRequest: req, Sees: x.seesTopic, Settles: x.conn.librdkafka.Load()}
	s.backend.Coordinate(req.Group, x.groupClient(), heartbeat, func(resp kmsg.Response, err error) {
		if err != nil {
			s.partitionFailed(x, req.Group, err)
			refuse(err)
			return
		}
		x.reply(resp)
	})
}

func (s *controlServer) admitHeartbeat(x *exchange, req *kmsg.ConsumerGroupHeartbeatRequest) error {
	if err := x.group(req.Group); err != nil {
		return err
	}
	if !s.atLevel(featurelevel.Transactions) {
		return backend.Errorf(kerr.UnsupportedVersion, "group.protocol=consumer needs feature level %d: use group.protocol=classic, or upgrade all nodes and run raftsman cluster level --raise", featurelevel.Transactions)
	}
	for _, topic := range req.SubscribedTopicNames {
		if err := x.topic(topic); err != nil {
			return err
		}
	}
	return nil
}

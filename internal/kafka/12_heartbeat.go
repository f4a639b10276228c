package kafka

import (
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Heartbeat (key 12)
//
//	3    static members
//	4    flexible
var heartbeatAPI = declaration{
	handler:  asynchronous((*controlServer).heartbeat),
	versions: versions(0, 4),
	shape:    mustShape("s 4 s s@3+"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Read},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.HeartbeatRequest) string { return req.Group }),
		errorCode: leadingCode(1),
	},
	refusal:  groupRefusal,
	confirm:  trustLeader,
	minority: respondsAsUsual,
}

func (s *controlServer) heartbeat(_ context.Context, x *exchange, req *kmsg.HeartbeatRequest) {
	s.coordinate(x, req.Group, req)
}

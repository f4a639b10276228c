package kafka

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// JoinGroup (key 11)
//
//	1    rebalance timeout; before, the session timeout is it
//	4    a new member is first told its id, and joins with it (MEMBER_ID_REQUIRED)
//	5    static members
//	6    flexible
//	7    protocol type in the response
//	8    the reason to join
//	9    the leader may be told to skip the assignment
//
// Answered when the rebalance has all its members, or its time is over.
var joinGroupAPI = declaration{
	handler:  asynchronous((*controlServer).joinGroup),
	versions: versions(0, 9),
	shape:    mustShape("s 4 4@1+ s s@5+ s [{ s y }] s@8+"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Read},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.JoinGroupRequest) string { return req.Group }),
		errorCode: leadingCode(2),
		timeout:   joinTimeout,
	},
	refusal:  groupRefusal,
	confirm:  trustLeader,
	minority: respondsAsUsual,
}

func (s *controlServer) joinGroup(_ context.Context, x *exchange, req *kmsg.JoinGroupRequest) {
	s.coordinate(x, req.Group, req)
}

// joinTimeout is how long a gateway waits for the response: a minute more than the rebalance may take.
func joinTimeout(request kmsg.Request) time.Duration {
	req := request.(*kmsg.JoinGroupRequest)
	rebalance := millis(max(req.SessionTimeoutMillis, req.RebalanceTimeoutMillis, 0))
	return rebalance + time.Minute
}

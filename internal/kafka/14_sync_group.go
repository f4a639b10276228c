package kafka

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SyncGroup (key 14)
//
//	3    static members
//	4    flexible
//	5    protocol type and name, checked and told
//
// Answered when the leader's assignment is committed.
var syncGroupAPI = declaration{
	handler:  asynchronous((*controlServer).syncGroup),
	versions: versions(0, 5),
	shape:    mustShape("s 4 s s@3+ s@5+ s@5+ [{ s y }]"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Read},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.SyncGroupRequest) string { return req.Group }),
		errorCode: leadingCode(1),
		timeout:   func(kmsg.Request) time.Duration { return syncTimeout },
	},
	refusal:  groupRefusal,
	confirm:  trustLeader,
	minority: respondsAsUsual,
}

func (s *controlServer) syncGroup(_ context.Context, x *exchange, req *kmsg.SyncGroupRequest) {
	s.coordinate(x, req.Group, req)
}

// syncTimeout is how long a gateway waits for the response, which needs the assignment from the group's leader.
const syncTimeout = 10 * time.Minute

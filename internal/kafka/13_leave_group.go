package kafka

import (
	"context"
	"strings"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// LeaveGroup (key 13)
//
//	3    many members, by id or by static instance
//	4    flexible
//	5    the reason to leave
var leaveGroupAPI = declaration{
	handler:  asynchronous((*controlServer).leaveGroup),
	versions: versions(0, 5),
	shape:    mustShape("s s@0-2 [{ s s s@5+ }]@3+"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Read},
	audit:    audited(auditLeaveGroup),
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.LeaveGroupRequest) string { return req.Group }),
		errorCode: leadingCode(1),
	},
	refusal:  groupRefusal,
	confirm:  trustLeader,
	minority: respondsAsUsual,
}

func (s *controlServer) leaveGroup(_ context.Context, x *exchange, req *kmsg.LeaveGroupRequest) {
	s.coordinate(x, req.Group, req)
}

// auditLeaveGroup records the members that an administrator has removed, and not those that left by themselves.
func auditLeaveGroup(x *exchange, req *kmsg.LeaveGroupRequest, resp *kmsg.LeaveGroupResponse) {
	group := auth.Group(req.Group)
	for i := range min(len(req.Members), len(resp.Members)) {
		member := req.Members[i]
		code := resp.Members[i].ErrorCode
		switch {
		case member.MemberID == "" && member.InstanceID != nil: // a member would know its id
			x.auditf(group, code, "remove instance %s", *member.InstanceID)
		case member.Reason != nil && strings.Contains(*member.Reason, "admin"): // the default of Kafka's admin client
			x.auditf(group, code, "remove member %s", member.MemberID)
		}
	}
}

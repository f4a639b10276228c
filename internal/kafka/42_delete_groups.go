package kafka

import (
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteGroups (key 42)
//
//	2    flexible
//	3    error messages
//
// Only a group without members is deleted, with all its offsets.
var deleteGroupsAPI = declaration{
	handler:  asynchronous((*controlServer).deleteGroups),
	versions: versions(0, 3),
	shape:    mustShape("[s]"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Delete},
	audit:    audited(auditDeleteGroups),
	route:    route{to: ToCustomRoute},
	refusal:  groupRefusal,
	confirm:  confirmLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ s 2 s@3+ }]"),
}

func (s *controlServer) deleteGroups(_ context.Context, x *exchange, req *kmsg.DeleteGroupsRequest) {
	all := newGather(len(req.Groups), func(groups []kmsg.DeleteGroupsResponseGroup) {
		resp := kmsg.NewPtrDeleteGroupsResponse()
		resp.Groups = groups
		x.reply(resp)
	})
	for i, name := range req.Groups {
		one := *req
		one.Groups = []string{name}
		s.coordinateWith(x, name, &one, func(resp kmsg.Response, err error) {
			g := kmsg.NewDeleteGroupsResponseGroup()
			g.Group = name
			if err != nil {
				g.ErrorCode = codeOf(err)
				g.ErrorMessage = messageOf(err)
			} else if groups := resp.(*kmsg.DeleteGroupsResponse).Groups; len(groups) == 1 {
				g = groups[0]
			}
			if g.ErrorMessage == nil {
				g.ErrorMessage = messageOf(kerr.ErrorForCode(g.ErrorCode))
			}
			all.settle(i, g)
		})
	}
}

func auditDeleteGroups(x *exchange, _ *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse) {
	for _, g := range resp.Groups {
		x.auditf(auth.Group(g.Group), g.ErrorCode, "")
	}
}

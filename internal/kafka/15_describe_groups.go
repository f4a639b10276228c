package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeGroups (key 15)
//
//	3    authorized operations
//	4    static members
//	5    flexible
//	6    error messages; a missing group or a KIP-848 group is GROUP_ID_NOT_FOUND, before
//	     it is Dead
var describeGroupsAPI = declaration{
	handler:  asynchronous((*controlServer).describeGroups),
	versions: versions(0, 6),
	shape:    mustShape("[s] 1@3+"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  groupRefusal,
	confirm:  confirmLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4@1+ [{ 2 s@6+ s s s s [{ s s@4+ s s y y }] 4@3+ }]"),
}

func (s *controlServer) describeGroups(_ context.Context, x *exchange, req *kmsg.DescribeGroupsRequest) {
	names := distinct(req.Groups, func(name string) string { return name })
	all := newGather(len(names), func(groups []kmsg.DescribeGroupsResponseGroup) {
		resp := kmsg.NewPtrDescribeGroupsResponse()
		resp.Groups = groups
		x.reply(resp)
	})
	for i, name := range names {
		one := *req
		one.Groups = []string{name}
		s.coordinateWith(x, name, &one, func(resp kmsg.Response, err error) {
			g := kmsg.NewDescribeGroupsResponseGroup()
			g.Group = name
			if err != nil {
				g.ErrorCode, g.ErrorMessage = codeOf(err), messageOf(err)
			} else if groups := resp.(*kmsg.DescribeGroupsResponse).Groups; len(groups) == 1 {
				g = groups[0]
			}
			if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
				g.AuthorizedOperations = x.operations(auth.Group(name))
			}
			all.settle(i, g)
		})
	}
}

package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeGroups (key 15), versions 0-6
//
//	3    authorized operations
//	4    static members
//	5    flexible
//	6    error messages; a missing group or a KIP-848 group is GROUP_ID_NOT_FOUND, before
//	     it is Dead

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

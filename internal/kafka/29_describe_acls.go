package kafka

import (
	"cmp"
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeAcls (key 29): see acls.go.
var describeACLsAPI = declaration{
	handler:  synchronous((*controlServer).describeACLs),
	versions: versions(0, 3),
	shape:    mustShape(aclShape),
	area:     securityArea,
	rule:     rule{cluster: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToAnyNode, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: mayShowOldSettings,
}

func (s *controlServer) describeACLs(_ context.Context, x *exchange, req *kmsg.DescribeACLsRequest) *kmsg.DescribeACLsResponse {
	resp := kmsg.NewPtrDescribeACLsResponse()
	filter := aclFilter(&kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	})
	policy, err := s.policy(x)
	if s.opts.Gate == nil {
		err = errSecurityDisabled
	}
	err = cmp.Or(err, invalid(filter.Validate()))
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		return resp
	}
	var last *kmsg.DescribeACLsResponseResource
	for _, a := range policy.ACLs(filter) {
		kind := kmsg.ACLResourceType(a.Type)
		pattern := kmsg.ACLResourcePatternType(a.Pattern)
		sameName := last != nil && last.ResourceType == kind && last.ResourceName == a.Name
		if !sameName || last.ResourcePatternType != pattern {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{ResourceType: kind, ResourceName: a.Name, ResourcePatternType: pattern})
			last = &resp.Resources[len(resp.Resources)-1]
		}
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: a.Principal, Host: a.Host, Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
	}
	return resp
}

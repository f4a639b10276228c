package kafka

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// DeleteAcls (key 31): see acls.go. Each filter is answered with the deleted ACLs
// that it matches, so one ACL may be listed under several.
var deleteACLsAPI = declaration{
	handler:  synchronous((*controlServer).deleteACLs),
	versions: versions(0, 3),
	shape:    mustShape("[{ " + aclShape + " }]"),
	area:     securityArea,
	rule:     rule{cluster: auth.Alter},
	audit:    audited(auditDeleteACLs),
	route:    route{to: ToAnyNode},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

func (s *controlServer) deleteACLs(ctx context.Context, x *exchange, req *kmsg.DeleteACLsRequest) *kmsg.DeleteACLsResponse {
	ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(0))
	defer cancel()
	failed := s.mayChangeACLs(x, len(req.Filters))
	var filters []auth.Filter
	for i := range req.Filters {
		if f := aclFilter(&req.Filters[i]); f.Validate() == nil {
			filters = append(filters, f)
		}
	}
	var deleted []auth.ACL
	if failed == nil && len(filters) > 0 {
		deleted, failed = s.opts.Access.DeleteACLs(ctx, func(a auth.ACL) bool {
			return slices.ContainsFunc(filters, func(f auth.Filter) bool { return f.Matches(a) })
		})
		s.unexpected(x, "", failed)
		deleted = slices.Compact(slices.SortedFunc(slices.Values(deleted), auth.ACL.Compare))
	}
	resp := kmsg.NewPtrDeleteACLsResponse()
	room := maxElements + len(deleted) // many filters may match the same ones
	for i := range req.Filters {
		f := aclFilter(&req.Filters[i])
		err := cmp.Or(failed, invalid(f.Validate()))
		result := kmsg.DeleteACLsResponseResult{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)}
		for _, a := range deleted {
			if room > 0 && f.Matches(a) {
				room--
				result.MatchingACLs = append(result.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
					ResourceType: kmsg.ACLResourceType(a.Type), ResourceName: a.Name, ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
					Principal: a.Principal, Host: a.Host, Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
				})
			}
		}
		resp.Results = append(resp.Results, result)
	}
	return resp
}

func auditDeleteACLs(x *exchange, _ *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse) {
	for _, result := range resp.Results {
		for i := range result.MatchingACLs {
			x.auditf(auth.Cluster(), 0, "%s", deletedACL(&result.MatchingACLs[i]))
		}
	}
}

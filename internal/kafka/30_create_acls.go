package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// CreateAcls (key 30): see acls.go. An ACL that exists is no error.
var createACLsAPI = declaration{
	handler:  synchronous((*controlServer).createACLs),
	versions: versions(0, 3),
	shape:    mustShape("[{ " + aclShape + " }]"),
	area:     securityArea,
	rule:     rule{cluster: auth.Alter},
	audit:    audited(auditCreateACLs),
	route:    route{to: ToAnyNode},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

func (s *controlServer) createACLs(ctx context.Context, x *exchange, req *kmsg.CreateACLsRequest) *kmsg.CreateACLsResponse {
	ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(0))
	defer cancel()
	refused := s.mayChangeACLs(x, len(req.Creations))
	outcomes := make(map[auth.ACL]error)
	var valid []auth.ACL
	for i := range req.Creations {
		a := createdACL(&req.Creations[i])
		if _, again := outcomes[a]; again || refused != nil {
			continue
		}
		outcomes[a] = invalid(a.Validate())
		if outcomes[a] == nil {
			valid = append(valid, a)
		}
	}
	if len(valid) > 0 {
		for i, err := range s.opts.Access.CreateACLs(ctx, valid) {
			s.unexpected(x, "", err)
			outcomes[valid[i]] = err
		}
	}
	resp := kmsg.NewPtrCreateACLsResponse()
	for i := range req.Creations {
		err := cmp.Or(refused, outcomes[createdACL(&req.Creations[i])])
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)})
	}
	return resp
}

func auditCreateACLs(x *exchange, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	for i, result := range resp.Results {
		x.auditf(auth.Cluster(), result.ErrorCode, "%s", createdACL(&req.Creations[i]))
	}
}

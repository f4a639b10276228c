package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// AlterClientQuotas (key 49) (KIP-546)
//
//	1  flexible
//
// Each entity is changed wholly or not at all. Any node takes it, also with security off.
var alterClientQuotasAPI = declaration{
	handler:  synchronous((*controlServer).alterClientQuotas),
	versions: versions(0, 1),
	shape:    mustShape("[{ [{ s s }] [{ s 8 1 }] }] 1"),
	area:     securityArea,
	rule:     rule{cluster: auth.AlterConfigs},
	audit:    audited(auditAlterClientQuotas),
	route:    route{to: ToAnyNode},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

func (s *controlServer) alterClientQuotas(ctx context.Context, x *exchange, req *kmsg.AlterClientQuotasRequest) *kmsg.AlterClientQuotasResponse {
	ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(0))
	defer cancel()
	_, refused := s.policy(x)
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	seen := make(once[auth.Entity])
	for _, entry := range req.Entries {
		entity, err := quotaEntity(entry.Entity)
		err = cmp.Or(refused, err)
		if err == nil && !seen.first(entity) {
			err = backend.Errorf(kerr.InvalidRequest, "the entity appears more than once")
		}
		if err == nil {
			err = s.alterQuota(ctx, entity, entry.Ops, req.ValidateOnly)
			s.unexpected(x, "", err)
		}
		result := kmsg.AlterClientQuotasResponseEntry{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)}
		for _, part := range entry.Entity {
			result.Entity = append(result.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		resp.Entries = append(resp.Entries, result)
	}
	return resp
}

func quotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) (e auth.Entity, err error) {
	for _, part := range parts {
		switch selector := quotaPart(&e, part.Type); {
		case selector == nil || selector.Present:
			return e, backend.Errorf(kerr.InvalidRequest, "entity type %.100q is unknown or appears twice: use user, client-id or ip", part.Type)
		case part.Name == nil:
			*selector = auth.Default()
		default:
			*selector = auth.Named(*part.Name)
		}
	}
	return e, invalid(e.Validate())
}

func (s *controlServer) alterQuota(ctx context.Context, e auth.Entity, ops []kmsg.AlterClientQuotasRequestEntryOp, validateOnly bool) error {
	set := make(auth.Limits)
	named := make(once[string])
	for _, op := range ops {
		if err := e.CheckQuota(op.Key); err != nil {
			return invalid(err)
		}
		if !named.first(op.Key) {
			return backend.Errorf(kerr.InvalidRequest, "quota %s appears more than once", op.Key)
		}
		if !op.Remove {
			set[op.Key] = op.Value
		}
	}
	if err := set.Validate(e); err != nil || validateOnly {
		return invalid(err)
	}
	return s.opts.Access.EditQuota(ctx, e, func(limits auth.Limits) {
		for name := range named {
			delete(limits, name)
		}
		maps.Copy(limits, set)
	})
}

func auditAlterClientQuotas(x *exchange, req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) {
	if req.ValidateOnly {
		return
	}
	for i, result := range resp.Entries {
		entity, _ := quotaEntity(req.Entries[i].Entity) // the result has the error
		var changes []string
		for _, op := range req.Entries[i].Ops {
			if op.Remove {
				changes = append(changes, "remove "+op.Key)
			} else {
				changes = append(changes, fmt.Sprintf("%s=%.10g", op.Key, op.Value))
			}
		}
		x.auditf(auth.Cluster(), result.ErrorCode, "%s: %s", entity.Path(), strings.Join(changes, ", "))
	}
}

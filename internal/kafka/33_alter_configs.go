package kafka

import (
	"cmp"
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// AlterConfigs (key 33)
//
//	2    flexible
//
// What is not named falls back to its default: clients that know
// IncrementalAlterConfigs use that. Any node takes it for topics and for all
// brokers; a broker takes its own.
var alterConfigsAPI = declaration{
	handler:  synchronous((*controlServer).alterConfigs),
	versions: versions(0, 2),
	shape:    mustShape("[{ 1 s [{ s s }] }] 1"),
	area:     administrationArea,
	rule:     rule{topic: auth.AlterConfigs, group: auth.AlterConfigs, cluster: auth.AlterConfigs},
	audit:    audited(auditAlterConfigs),
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

func (s *controlServer) alterConfigs(ctx context.Context, x *exchange, req *kmsg.AlterConfigsRequest) *kmsg.AlterConfigsResponse {
	ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(0))
	defer cancel()
	resp := kmsg.NewPtrAlterConfigsResponse()
	var rs resources
	for i := range req.Resources {
		rs.count(req.Resources[i].ResourceType, req.Resources[i].ResourceName)
	}
	for i := range req.Resources {
		r := &req.Resources[i]
		rr := kmsg.NewAlterConfigsResponseResource()
		rr.ResourceType = r.ResourceType
		rr.ResourceName = r.ResourceName
		err := cmp.Or(x.authorize(configured(r.ResourceType, r.ResourceName)), rs.again(r.ResourceType, r.ResourceName))
		change := backend.ConfigChange{Change: config.Change{Replace: true}, MayDescribe: s.describer(x)}
		for _, c := range r.Configs {
			op, refused := configOp(r.ResourceType, config.Set, c.Name, c.Value)
			change.Ops = append(change.Ops, op)
			err = cmp.Or(err, refused)
		}
		if err == nil {
			err = checkConfigNames(change.Ops)
		}
		if err == nil {
			change.Resource, err = s.configResource(r.ResourceType, r.ResourceName)
		}
		if err == nil {
			err = s.authorizeDeadLetters(x, &change)
		}
		if err == nil {
			rs.add(i, change)
		}
		rr.ErrorCode, rr.ErrorMessage = codeOf(err), messageOf(err)
		resp.Resources = append(resp.Resources, rr)
	}
	if len(rs.changes) == 0 {
		return resp
	}
	for i, err := range s.backend.AlterConfigs(ctx, rs.changes, req.ValidateOnly) {
		rr := &resp.Resources[rs.at[i]]
		s.unexpected(x, rr.ResourceName, err)
		rr.ErrorCode, rr.ErrorMessage = codeOf(err), messageOf(err)
	}
	return resp
}

func auditAlterConfigs(x *exchange, req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse) {
	if req.ValidateOnly {
		return
	}
	for i, r := range resp.Resources {
		var changes []string
		for _, c := range req.Resources[i].Configs {
			changes = append(changes, auditedSetting(c.Name, c.Value, r.ErrorCode))
		}
		x.auditf(configured(r.ResourceType, r.ResourceName), r.ErrorCode, "%s", strings.Join(changes, " "))
	}
}

package kafka

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// IncrementalAlterConfigs (key 44) (KIP-339)
//
//	1    flexible
//
// Sets and deletes; appends to lists and takes from them. What is not named
// stays. Any node takes it for topics and for all brokers; a broker takes its
// own. With tagged.WantVerdict, a change that deletes records has to be accepted.
var incrementalAlterConfigsAPI = declaration{
	handler:  synchronous((*controlServer).incrementalAlterConfigs),
	versions: versions(0, 1),
	shape:    mustShape("[{ 1 s [{ s 1 s }] }] 1"),
	area:     administrationArea,
	rule:     rule{topic: auth.AlterConfigs, group: auth.AlterConfigs, cluster: auth.AlterConfigs},
	audit:    audited(auditIncrementalAlterConfigs),
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

func (s *controlServer) incrementalAlterConfigs(ctx context.Context, x *exchange, req *kmsg.IncrementalAlterConfigsRequest) *kmsg.IncrementalAlterConfigsResponse {
	ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(0))
	defer cancel()
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	var rs resources
	for i := range req.Resources {
		rs.count(req.Resources[i].ResourceType, req.Resources[i].ResourceName)
	}
	for i := range req.Resources {
		r := &req.Resources[i]
		rr := kmsg.NewIncrementalAlterConfigsResponseResource()
		rr.ResourceType = r.ResourceType
		rr.ResourceName = r.ResourceName
		ops, err := configOps(r)
		err = cmp.Or(x.authorize(configured(r.ResourceType, r.ResourceName)), rs.again(r.ResourceType, r.ResourceName), err)
		if err == nil && r.ResourceType == kmsg.ConfigResourceTypeTopic && slices.ContainsFunc(ops, movesReplicas) {
			err = s.opts.Gate.Authorize(x.caller, x.api.name, auth.Alter, auth.Cluster())
		}
		change := backend.ConfigChange{Change: config.Change{Ops: ops}, MayDescribe: s.describer(x)}
		if acceptLoss, wanted := tagged.WantVerdict.Get(r); wanted {
			change.Verdict = new(losses.Verdict)
			change.AcceptLoss = acceptLoss
		}
		for _, c := range r.Configs {
			if author, ok := tagged.KeptAuthor.Get(&c); ok {
				change.Authors = clientutil.AddAuthor(change.Authors, c.Name, author)
			}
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
		if verdict := rs.changes[i].Verdict; verdict != nil {
			verdict.AddTo(rr)
		}
	}
	return resp
}

// movesReplicas reports whether a topic's setting starts a reassignment, and so needs the permission for one.
func movesReplicas(op config.Op) bool { return op.Name == config.ReplicationFactor }

// configOps reads the operations on one resource.
func configOps(r *kmsg.IncrementalAlterConfigsRequestResource) ([]config.Op, error) {
	ops := make([]config.Op, 0, len(r.Configs))
	for _, c := range r.Configs {
		op, err := configOp(r.ResourceType, config.OpKind(c.Op), c.Name, c.Value)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}
	return ops, checkConfigNames(ops)
}

func auditIncrementalAlterConfigs(x *exchange, req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse) {
	if req.ValidateOnly {
		return
	}
	for i, r := range resp.Resources {
		var changes []string
		for _, c := range req.Resources[i].Configs {
			operation := strings.ToLower(c.Op.String())
			changes = append(changes, operation+" "+auditedSetting(c.Name, c.Value, r.ErrorCode))
		}
		x.auditf(configured(r.ResourceType, r.ResourceName), r.ErrorCode, "%s", strings.Join(changes, ", "))
	}
}

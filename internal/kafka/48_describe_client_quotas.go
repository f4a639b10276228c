package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeClientQuotas (key 48) (KIP-546)
//
//	1  flexible
//
// An entity must have each part that the filter names, and if the filter is strict no other.
var describeClientQuotasAPI = declaration{
	handler:  synchronous((*controlServer).describeClientQuotas),
	versions: versions(0, 1),
	shape:    mustShape("[{ s 1 s }] 1"),
	area:     securityArea,
	rule:     rule{cluster: auth.DescribeConfigs},
	audit:    notAudited,
	route:    route{to: ToAnyNode, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: mayShowOldSettings,

	responseShape: mustShape("4 2 s [{ [{ s s }] [{ s 8 }] }]"),
}

func (s *controlServer) describeClientQuotas(_ context.Context, x *exchange, req *kmsg.DescribeClientQuotasRequest) *kmsg.DescribeClientQuotasResponse {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	policy, err := s.policy(x)
	filter, wrong := quotaFilter(req.Components)
	err = cmp.Or(err, wrong)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		return resp
	}
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // null would stand for an error
	for _, e := range slices.SortedFunc(maps.Keys(policy.Quotas), func(a, b auth.Entity) int { return cmp.Compare(a.Path(), b.Path()) }) {
		if matchesQuota(filter, req.Strict, e) {
			resp.Entries = append(resp.Entries, describeQuota(e, policy.Quotas[e]))
		}
	}
	return resp
}

type quotaComponents = map[string]kmsg.DescribeClientQuotasRequestComponent // by type

func quotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) (quotaComponents, error) {
	filter := make(quotaComponents)
	for _, c := range components {
		_, again := filter[c.EntityType]
		switch {
		case c.EntityType == "" || again:
			return nil, backend.Errorf(kerr.InvalidRequest, "entity type %.100q is empty or appears more than once", c.EntityType)
		case quotaPart(new(auth.Entity), c.EntityType) == nil:
			return nil, backend.Errorf(kerr.UnsupportedVersion, "unsupported entity type %.100q: use user, client-id or ip", c.EntityType)
		case c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny || (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil):
			return nil, backend.Errorf(kerr.InvalidRequest, "an exact match needs a name, and no other match type takes one")
		}
		filter[c.EntityType] = c
	}
	if _, byIP := filter["ip"]; byIP && len(filter) > 1 {
		return nil, backend.Errorf(kerr.InvalidRequest, "an IP address can't be combined with a user or a client id")
	}
	return filter, nil
}

// quotaPart returns nil for an unknown type.
func quotaPart(e *auth.Entity, kind string) *auth.Selector {
	for _, p := range e.Parts() {
		if p.Type == kind {
			return p.Selector
		}
	}
	return nil
}

func matchesQuota(filter quotaComponents, strict bool, e auth.Entity) bool {
	return !slices.ContainsFunc(e.Parts(), func(p auth.Part) bool {
		switch c, named := filter[p.Type]; {
		case !named:
			return strict && p.Present
		case c.MatchType == kmsg.QuotasMatchTypeExact:
			return *p.Selector != auth.Named(*c.Match)
		case c.MatchType == kmsg.QuotasMatchTypeDefault:
			return !p.Default
		}
		return !p.Present
	})
}

func describeQuota(e auth.Entity, limits auth.Limits) (entry kmsg.DescribeClientQuotasResponseEntry) {
	for _, p := range e.Parts() {
		if p.Default {
			entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: p.Type})
		} else if p.Present {
			entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: p.Type, Name: &p.Name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: name, Value: limits[name]})
	}
	return entry
}

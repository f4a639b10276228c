package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ListGroups (key 16)
//
//	3    flexible
//	4    states: asked for and told
//	5    types: asked for and told; "classic", "consumer" or "share"
//
// A node lists the groups that it coordinates: clients ask all nodes. While some
// are being loaded the answer is COORDINATOR_LOAD_IN_PROGRESS with the others.
var listGroupsAPI = declaration{
	handler:  asynchronous((*controlServer).listGroups),
	versions: versions(0, 5),
	shape:    mustShape("[s]@4+ [s]@5+"),
	area:     consumerGroupsArea,
	rule:     rule{cluster: auth.Describe, group: auth.Describe}, // either
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  groupRefusal,
	confirm:  confirmLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4@1+ 2 [{ s s s@4+ s@5+ }]"),
	listsAll:      true,
}

func (s *controlServer) listGroups(ctx context.Context, x *exchange, req *kmsg.ListGroupsRequest) {
	endListing, err := x.beginListing(ctx)
	if err != nil { // the connection has ended
		x.silence()
		return
	}
	s.backend.ListGroups(x.groupClient(), req, func(groups []kmsg.ListGroupsResponseGroup, covered tagged.Coverage, err error) {
		defer endListing()
		if err != nil {
			s.partitionFailed(x, "", err)
		}
		resp := kmsg.NewPtrListGroupsResponse()
		resp.ErrorCode = codeOf(err)
		resp.Groups = x.visibleGroups(groups)
		if len(resp.Groups) < len(groups) && tagged.WantHiddenGroups.In(req) {
			tagged.HiddenGroups.Mark(resp)
		}
		if only, wanted := tagged.WantProgress.Get(req); wanted && s.opts.Progress != nil {
			resp.Groups = s.withProgress(x, resp.Groups, only)
		}
		if tagged.WantGroupCoverage.In(req) {
			tagged.GroupCoverage.Set(resp, covered)
		}
		x.reply(resp)
	})
}

// visibleGroups removes the groups that the caller may not list.
func (x *exchange) visibleGroups(groups []kmsg.ListGroupsResponseGroup) []kmsg.ListGroupsResponseGroup {
	if x.sees(x.api.rule.cluster, auth.Cluster()) {
		return groups
	}
	return slices.DeleteFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool {
		return !x.sees(x.api.rule.group, auth.Group(g.Group))
	})
}

// withProgress adds each group's progress in the topics that the caller may describe. If only names a group, the
// others are removed, and its progress has details.
func (s *controlServer) withProgress(x *exchange, groups []kmsg.ListGroupsResponseGroup, only *string) []kmsg.ListGroupsResponseGroup {
	detailed := only != nil
	if detailed {
		groups = slices.DeleteFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group != *only })
	}
	for i, g := range groups {
		if !x.sees(auth.Describe, auth.Group(g.Group)) {
			continue
		}
		topics := s.opts.Progress(g.Group, detailed)
		topics = slices.DeleteFunc(topics, func(t progress.Topic) bool { return !x.seesTopic(t.Name) })
		if len(topics) > 0 {
			tagged.Progress.Set(&groups[i], topics)
		}
	}
	return groups
}

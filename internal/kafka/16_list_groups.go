package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ListGroups (key 16), versions 0-5
//
//	3    flexible
//	4    states: asked for and told
//	5    types: asked for and told; "classic", "consumer" or "share"
//
// A node lists the groups that it coordinates: clients ask all nodes. While some
// are being loaded the answer is COORDINATOR_LOAD_IN_PROGRESS with the others.

func (s *controlServer) listGroups(ctx context.Context, x *exchange, req *kmsg.ListGroupsRequest) {
	endListing, err := x.beginListing(ctx)
	if err != nil { // the connection has ended
		x.silence()
		return
	}
	s.backend.ListGroups(x.groupClient(), req, func(groups []kmsg.ListGroupsResponseGroup, covered clientutil.Coverage, err error) {
		defer endListing()
		if err != nil {
			s.partitionFailed(x, "", err)
		}
		resp := kmsg.NewPtrListGroupsResponse()
		all := len(groups)
		if !x.sees(x.api.rule.cluster, auth.Cluster()) {
			groups = slices.DeleteFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool { return !x.sees(x.api.rule.group, auth.Group(g.Group)) })
		}
		if len(groups) < all {
			clientutil.TellHidden(&req.UnknownTags, &resp.UnknownTags)
		}
		if wanted, only := clientutil.WantsProgress(req); wanted && s.opts.Progress != nil {
			groups = slices.DeleteFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool { return only != nil && g.Group != *only })
			for i, g := range groups {
				if x.sees(auth.Describe, auth.Group(g.Group)) {
					clientutil.SetProgress(&groups[i], slices.DeleteFunc(s.opts.Progress(g.Group, only != nil), func(t progress.Topic) bool { return !x.seesTopic(t.Name) }))
				}
			}
		}
		resp.ErrorCode, resp.Groups = codeOf(err), groups
		covered.Tell(&req.UnknownTags, &resp.UnknownTags)
		x.reply(resp)
	})
}

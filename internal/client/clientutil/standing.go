package clientutil

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// CheckGroupACLs returns userinput.ErrGroupsIgnored if one of the ACLs is for a group, and the node knows no groups.
func CheckGroupACLs(ctx context.Context, node kmsg.Requestor, acls []auth.ACL) error {
	if !slices.ContainsFunc(acls, userinput.ForGroup) {
		return nil
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	tagged.WantStanding.Mark(req)
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return err
	}
	standing, _ := tagged.Standing.Get(resp)
	if standing == nil || !standing.ReadsGroups {
		return userinput.ErrGroupsIgnored
	}
	return nil
}

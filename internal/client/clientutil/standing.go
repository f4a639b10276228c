package clientutil

import (
	"context"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ReadsGroups reports whether ACLs for groups have an effect at a node.
func ReadsGroups(ctx context.Context, node kmsg.Requestor) (bool, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	tagged.WantStanding.Mark(req)
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return false, err
	}
	standing, _ := tagged.Standing.Get(resp)
	return standing != nil && standing.ReadsGroups, nil
}

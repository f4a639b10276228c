package clientutil

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// tagStanding is an empty field of a DescribeCluster request, and the caller's auth.Standing as JSON in the response.
const tagStanding = 10000

// AskForStanding makes the response say who the caller is.
func AskForStanding(req *kmsg.DescribeClusterRequest) { req.UnknownTags.Set(tagStanding, nil) }

// ReadsGroups reports whether ACLs for groups have an effect at a node.
func ReadsGroups(ctx context.Context, node kmsg.Requestor) (bool, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	AskForStanding(req)
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return false, err
	}
	standing := StandingOf(resp)
	return standing != nil && standing.ReadsGroups, nil
}

// TellStanding responds to AskForStanding, if that has marked the request.
func TellStanding(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse, s auth.Standing) {
	if hasTag(&req.UnknownTags, tagStanding) {
		encoded, _ := json.Marshal(s) // all of its fields encode
		resp.UnknownTags.Set(tagStanding, encoded)
	}
}

// StandingOf returns the value of TellStanding, or nil: earlier versions do not send it.
func StandingOf(resp *kmsg.DescribeClusterResponse) (s *auth.Standing) {
	if encoded, found := tagValue(&resp.UnknownTags, tagStanding); found && json.Unmarshal(encoded, &s) != nil {
		return nil
	}
	return s
}

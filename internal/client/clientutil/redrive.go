package clientutil

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/share"
)

// RedriveRequest returns the request that carries a redrive to a group's coordinator.
func RedriveRequest(group string, r tagged.Redrive) *kmsg.AlterShareGroupOffsetsRequest {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	tagged.RedriveRequest.Set(req, r)
	return req
}

// SendRedrive returns the group's state if r asks for it, or nil if there is none. It can be repeated.
func SendRedrive(ctx context.Context, client *kgo.Client, group string, r tagged.Redrive) (*share.Group, error) {
	resp, err := RedriveRequest(group, r).RequestWith(ctx, client)
	if err == nil {
		err = Code(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil && !errors.Is(err, kerr.NonEmptyGroup) {
		findCoordinator(ctx, client, group) // for the next attempt
		return nil, err
	}
	state, understood := tagged.RedriveState.Get(resp)
	if !understood {
		return nil, Explain(kerr.UnsupportedVersion, "the cluster cannot redrive: upgrade all nodes and run raftsman cluster level --raise")
	}
	return state, nil
}

package clientutil

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/share"
)

const (
	// tagRedrive is a tagged field of AlterShareGroupOffsets, with JSON: a Redrive in the request, and a share.Group
	// or null in the response. The request lists no topics, so a broker that ignores the field resets nothing.
	tagRedrive      = 10002
	maxRedriveBytes = 64 << 10
)

var errMalformedRedrive = errors.New("the redrive request is malformed")

// A Redrive is one request of raftsman group redrive.
type Redrive struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Change is an encoded share.Redrive. Without one, the request reads the group's state in the partition.
	Change []byte `json:"change,omitempty"`
}

// Request encodes r for a group.
func (r Redrive) Request(group string) *kmsg.AlterShareGroupOffsetsRequest {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	encoded, _ := json.Marshal(r) // it cannot fail
	req.UnknownTags.Set(tagRedrive, encoded)
	return req
}

// Send returns the group's state if r asks for it, or nil if there is none. It can be repeated.
func (r Redrive) Send(ctx context.Context, client *kgo.Client, group string) (state *share.Group, err error) {
	resp, err := r.Request(group).RequestWith(ctx, client)
	if err == nil {
		err = Code(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil && !errors.Is(err, kerr.NonEmptyGroup) {
		findCoordinator(ctx, client, group) // for the next attempt
		return nil, err
	}
	encoded, understood := tagValue(&resp.UnknownTags, tagRedrive)
	if !understood {
		return nil, Explain(kerr.UnsupportedVersion, "the cluster cannot redrive: upgrade all nodes and run raftsman cluster level --raise")
	}
	err = json.Unmarshal(encoded, &state)
	return state, err
}

// IsRedrive reports whether a request comes from Redrive.Request.
func IsRedrive(req *kmsg.AlterShareGroupOffsetsRequest) bool {
	return hasTag(&req.UnknownTags, tagRedrive)
}

// RedriveOf decodes a request, and its change if it has one.
func RedriveOf(req *kmsg.AlterShareGroupOffsetsRequest) (r Redrive, c share.Change, err error) {
	encoded, _ := tagValue(&req.UnknownTags, tagRedrive)
	if len(req.Topics) > 0 || len(encoded) > maxRedriveBytes || json.Unmarshal(encoded, &r) != nil {
		return r, c, errMalformedRedrive
	}
	if len(r.Change) > 0 {
		if c, _, err = share.DecodeChange(r.Change); err != nil || c.Op != share.Redrive {
			return r, c, errMalformedRedrive
		}
	}
	return r, c, nil
}

// RedriveResponse is the response to a Redrive that has succeeded.
func RedriveResponse(state *share.Group) *kmsg.AlterShareGroupOffsetsResponse {
	resp := new(kmsg.AlterShareGroupOffsetsResponse)
	encoded, _ := json.Marshal(state) // it cannot fail
	resp.UnknownTags.Set(tagRedrive, encoded)
	return resp
}

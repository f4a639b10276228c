package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareGroupHeartbeat (key 76), version 1 (KIP-932)
//
// There are no share groups. The API is advertised only to refuse them, as Kafka does while they
// are disabled: without it, librdkafka's share consumer waits for ever and reports nothing.

var errShareGroups = Errorf(kerr.UnsupportedVersion, "raftsman has no share groups: use a consumer group")

func (s *Server) shareGroupHeartbeat(context.Context, *exchange, *kmsg.ShareGroupHeartbeatRequest) *kmsg.ShareGroupHeartbeatResponse {
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	resp.ErrorCode, resp.ErrorMessage = codeOf(errShareGroups), messageOf(errShareGroups)
	return resp
}

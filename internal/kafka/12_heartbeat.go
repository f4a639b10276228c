package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Heartbeat (key 12), versions 0-4
//
//	3    static members
//	4    flexible

func (s *controlServer) heartbeat(_ context.Context, x *exchange, req *kmsg.HeartbeatRequest) {
	s.coordinate(x, req.Group, req)
}

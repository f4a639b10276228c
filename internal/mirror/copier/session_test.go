package copier

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka may throttle every other fetch. A partition that left and joined in turn would never be served.
func TestSessionKeepsAThrottledPartition(t *testing.T) {
	var s session
	feeds := []*feed{{progress: new(progress), sourceEnd: -1}}
	s.advance(&kmsg.FetchResponse{SessionID: 1})
	s.asked = map[sourceKey]*question{}
	s.request(feeds, 0, 1)
	s.advance(&kmsg.FetchResponse{SessionID: 1, ThrottleMillis: 1})
	if req := s.request(feeds, 0, 1); len(req.ForgottenTopics) > 0 {
		t.Error("the partition left the session before its first response")
	}
	feeds[0].attempt++
	if req := s.request(feeds, 0, 1); len(req.ForgottenTopics) != 1 {
		t.Error("a partition that starts over stays in the session, where it may get no response")
	}
}

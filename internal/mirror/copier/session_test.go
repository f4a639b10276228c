package copier

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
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

func TestSessionSendsOnlyChanges(t *testing.T) {
	var s session
	feeds, size := []*feed{feedOf("a", 0), feedOf("a", 1), feedOf("b", 0)}, int32(1)
	f := func(want string, resp kmsg.FetchResponse) {
		t.Helper()
		req := s.request(feeds, 0, size)
		got := fmt.Sprint(req.SessionID, req.SessionEpoch)
		for _, topic := range req.Topics {
			got += " " + topic.Topic
			for _, p := range topic.Partitions {
				got += fmt.Sprint(p.Partition)
			}
		}
		for _, topic := range req.ForgottenTopics {
			got += fmt.Sprint(" -", topic.Topic, topic.Partitions[0])
		}
		if s.advance(&resp); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	granted := kmsg.FetchResponse{SessionID: 7}
	f("0 0 a01 b0", granted)
	f("7 1", granted)
	feeds[1].next++
	f("7 2 a1", granted)
	feeds[2] = feedOf("b", 0)
	f("7 3 -b0", granted)
	s.heardAt = time.Time{}
	f("7 4 b0", kmsg.FetchResponse{SessionID: 7, ThrottleMillis: 1, Topics: make([]kmsg.FetchResponseTopic, 1)})
	size++
	f("7 5 a01 b0", kmsg.FetchResponse{ErrorCode: kerr.InvalidFetchSessionEpoch.Code})
	f("7 0 a01 b0", granted)
	s.heardAt = time.Time{}
	f("7 1", kmsg.FetchResponse{SessionID: 7, ThrottleMillis: 1})
	f("7 0 a01 b0", granted)
	s.epoch = math.MaxInt32
	f("7 2147483647", granted)
	f("7 0 a01 b0", kmsg.FetchResponse{})
	f("0 0 a01 b0", granted)
}

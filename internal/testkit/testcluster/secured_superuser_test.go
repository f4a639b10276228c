package testcluster

import (
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func testTokenNamedAdmin(t *testing.T, s *secured) {
	hour := time.Now().Add(time.Hour)
	header := authorization("Bearer " + s.token(t, "admin", "raftsman", hour))
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		for _, call := range []webCall{fetchOrders(header), {path: "/metrics", header: header}, {path: "/api/dashboard/records?topic=orders", header: header}} {
			s.wantStatus(t, "", d.addrs[len(d.addrs)-1], call, http.StatusForbidden)
		}
	})
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		resp := s.loggedIn(t, d.addrs[0], s.bearer(t, "admin", hour)).ask(t, metadataOf(ordersTopic)).(*kmsg.MetadataResponse)
		if code := resp.Topics[0].ErrorCode; code != kerr.TopicAuthorizationFailed.Code {
			t.Errorf("the topic's error code is %d", code)
		}
	})
}

package testcluster

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// limited returns a new principal with a quota, which may do everything to the topics.
func (s *secured) limited(t *testing.T, quota string, rate float64) string {
	user := s.userWith(t, onTopic(opAll))
	s.change(t, quotaOf(user, quota, rate), new(kmsg.DescribeClientQuotasRequest))
	return user
}

// Each request runs up a debt of minutes, so that the time that it takes does not matter.
func testQuotas(t *testing.T, s *secured) {
	const rate, seconds = 100, 200
	topic, large := s.unique(ordersTopic), strings.Repeat("x", rate*seconds)
	s.createTopic(t, topic)
	s.append(t, topic, large)
	wantThrottle := func(t *testing.T, what string, resp kmsg.Response, want ...error) {
		t.Helper()
		wantErrors(t, what, resp, want...)
		if millis, _ := resp.(kmsg.ThrottleResponse).Throttle(); millis < seconds*1000/2 || millis > seconds*1000*11/10 {
			t.Errorf("%s: throttled for %d ms, want about %d s", what, millis, seconds)
		}
	}
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		connect := func(user string) *wire { return dialWire(t, d.addrs[0], s.tlsOf(t, user), nil) }
		wantThrottle(t, "Produce", connect(s.limited(t, "producer_byte_rate", rate)).ask(t, produceTo(topic, large)))
		fetch := fetchFrom(topic, 0)
		fetch.MinBytes, fetch.MaxWaitMillis = 1, 50_000
		wantThrottle(t, "Fetch", connect(s.limited(t, "consumer_byte_rate", rate)).ask(t, fetch))
		if millis, _ := connect("admin").ask(t, produceTo(topic, large)).(kmsg.ThrottleResponse).Throttle(); millis != 0 {
			t.Errorf("a user without a quota is throttled for %d ms", millis)
		}

		// KIP-599: the request that runs up the debt is carried out, and the next ones are not.
		w, made, refused := connect(s.limited(t, "controller_mutation_rate", 1.0/seconds)), s.unique(ordersTopic), s.unique(ordersTopic)
		wantThrottle(t, "CreateTopics", w.ask(t, creationOf(made, 1)))
		for _, req := range []kmsg.Request{
			creationOf(refused, 1),
			&kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 2}}},
			&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{topic}},
		} {
			wantThrottle(t, kmsg.NameForKey(req.Key())+" in debt", w.ask(t, req), kerr.ThrottlingQuotaExceeded)
		}
		wantErrors(t, "the refused topic", s.ask(t, "admin", d, metadataOf(refused)), kerr.UnknownTopicOrPartition)
	})

	user, addr := s.limited(t, "controller_mutation_rate", 1.0/seconds), s.httpDoors[0].addrs[0]
	for _, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
		s.wantStatus(t, user, addr, procedure("TopicService/CreateTopic", `{"name":"`+s.unique(ordersTopic)+`","partitions":1,"replicationFactor":1}`), want)
	}
}

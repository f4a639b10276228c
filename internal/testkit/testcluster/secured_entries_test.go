package testcluster

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Deleting a topic also needs Describe on it, and changing its replicas also needs Alter on the cluster.
// Setting a dead-letter topic also needs Write on it.
func testSecondPermissions(t *testing.T, s *secured) {
	topic, owner, hiddenFrom := s.unique(ordersTopic), s.userWith(t, onTopic(opAll)), s.userWith(t, onTopic(opAll))
	id := s.createTopic(t, topic)
	s.createACLs(t, onTopic(opDescribe).deny(hiddenFrom))
	operator := s.userWith(t, onTopic(opAll), onCluster(opAlter))
	factor := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "replication.factor", Value: new("2")}},
	}}}
	reader, writer := s.userWith(t, onGroup(opAll), onTopic(opRead)), s.userWith(t, onGroup(opAll), onTopic(opWrite))
	const setting = "errors.deadletterqueue.topic.name"
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		for _, named := range []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}, {TopicID: id}} {
			req := &kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{named}}
			wantErrors(t, "DeleteTopics", s.ask(t, hiddenFrom, d, req), kerr.TopicAuthorizationFailed)
		}
		wantErrors(t, "the owner", s.ask(t, owner, d, factor), kerr.ClusterAuthorizationFailed)
		wantErrors(t, "the operator", s.ask(t, operator, d, factor))
		for _, req := range []kmsg.Request{
			&kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: readersGroup,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: setting, Value: new(" " + topic)}},
			}}},
			&kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: readersGroup,
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: setting, Value: &topic}},
			}}},
		} {
			wantErrors(t, "a reader's dead-letter topic", s.ask(t, reader, d, req), kerr.TopicAuthorizationFailed)
			wantErrors(t, "a writer's dead-letter topic", s.ask(t, writer, d, req))
		}
	})
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		s.wantStatus(t, hiddenFrom, d.addrs[0], procedure("TopicService/DeleteTopic", `{"name":"`+topic+`"}`), http.StatusForbidden)
		alter := procedure("TopicService/AlterTopicConfig", `{"name":"`+topic+`","set":{"replication.factor":"2"},"validateOnly":true}`)
		s.wantStatus(t, owner, d.addrs[0], alter, http.StatusForbidden)
		s.wantStatus(t, operator, d.addrs[0], alter, http.StatusOK)
	})
	console := webCall{path: "/api/dashboard/alter-topic", body: `{"topic":"` + topic + `","replication_factor":2}`}
	s.wantStatus(t, owner, s.httpDoors[0].addrs[0], console, http.StatusForbidden)
}

// One record runs up a debt of minutes.
func testConsoleQuotas(t *testing.T, s *secured) {
	topic, addr := s.unique(ordersTopic), s.httpDoors[0].addrs[0]
	s.createTopic(t, topic)
	produce := webCall{path: "/api/dashboard/produce", body: fmt.Sprintf(`{"topic":%q,"value":%q}`, topic, strings.Repeat("x", 300))}
	search, tail := webCall{path: "/api/dashboard/search", body: `{"topic":"` + topic + `"}`}, webCall{path: "/api/dashboard/records?topic=" + topic}

	writer := s.limited(t, "producer_byte_rate", 1)
	s.wantStatus(t, writer, addr, produce, http.StatusOK)
	s.wantStatus(t, writer, addr, produce, http.StatusTooManyRequests)
	for _, read := range []webCall{search, tail} {
		reader := s.limited(t, "consumer_byte_rate", 1)
		s.awaitBody(t, reader, addr, read, "xxx")
		s.awaitBody(t, reader, addr, tail, "quota exceeded")
		stream := search.open(t, s.web(t, reader), addr)
		events := json.NewDecoder(stream.Body)
		for range 2 { // the first precedes any read
			var event map[string]any
			if mustSucceed(t, events.Decode(&event)); event["record"] != nil {
				t.Errorf("a search in debt after %s finds %v", read.path, event)
			}
		}
		stream.Body.Close()
	}
}

// With one connection a second, an address gets only a few of many that it opens at once.
func testConnectionQuota(t *testing.T, s *secured) {
	from := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 77)}
	limit := quotaOf(from.IP.String(), "connection_creation_rate", 1)
	limit.Entries[0].Entity[0].Type = "ip"
	s.change(t, limit, new(kmsg.DescribeClientQuotasRequest))
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		results := make(chan error, 30)
		for range cap(results) {
			w := dialWire(t, d.addrs[0], s.tlsOf(t, "admin"), from)
			go func() {
				_, err := w.try(metadataOf(ordersTopic))
				results <- err
			}()
		}
		for range cap(results) {
			if <-results != nil {
				return
			}
		}
		t.Error("no connection was refused")
	})
}

func testAuditOfClientAPIs(t *testing.T, s *secured) {
	of := s.newSubject(t)
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		user, id := s.userWith(t, onTopic(opAll), onGroup(opAll), onTransaction(opAll)), s.unique(transactionID)
		for offset := range int64(2) {
			wantErrors(t, "OffsetCommit", s.ask(t, user, d, commitOf(of.group, of.topic, offset)))
		}
		s.audit.await(t, user, "event", "change", "entry", d.entry, "request", "OffsetCommit", "detail", of.topic+"/0=0")
		s.audit.await(t, user, "event", "change", "request", "OffsetCommit", "routine", "true")

		s.ask(t, user, d, &kmsg.LeaveGroupRequest{Version: 3, Group: of.group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: new("i")}}})
		s.audit.await(t, user, "event", "change", "request", "LeaveGroup", "detail", "remove instance i")

		fence := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}
		p := s.administer(t, fence).(*kmsg.InitProducerIDResponse)
		s.administer(t, &kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: of.group})
		s.ask(t, user, d, fence)
		s.audit.await(t, user, "event", "change", "result", "ok", "detail", fmt.Sprint("abort the transaction of producer ", p.ProducerID))
	})
}

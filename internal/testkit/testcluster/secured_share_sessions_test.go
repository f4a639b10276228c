package testcluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func shareFetchOf(of subject, epoch int32) *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &of.group, MemberID: new("m"), ShareSessionEpoch: epoch, MaxRecords: 1, MaxBytes: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: of.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
}

func shareAckOf(of subject, epoch int32, offset int64, kind int8) *kmsg.ShareAcknowledgeRequest {
	return &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: &of.group, MemberID: new("m"), ShareSessionEpoch: epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: of.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{kind}}},
		}}}},
	}
}

// shareSessionCases use a group without delivery state. testShareSessions has one with records.
func shareSessionCases() []kafkaCase {
	return []kafkaCase{
		{needs: allOf(onGroup(opRead), onTopic(opRead)), byID: 1, harmless: []error{kerr.UnknownTopicOrPartition},
			request: func(of subject) kmsg.Request { return shareFetchOf(of, 0) }},
		{needs: allOf(onGroup(opRead)), byID: 1, gatewayDenial: kerr.ShareSessionNotFound, harmless: []error{kerr.ShareSessionNotFound},
			request: func(of subject) kmsg.Request {
				req := shareAckOf(of, 1, 0, 1)
				req.MemberID = new("without a session")
				return req
			}},
	}
}

// wantAcquired requires a response without errors, whose ranges are written as offset#delivery.
func wantAcquired(t *testing.T, resp kmsg.Response, want string) {
	t.Helper()
	got := ""
	for _, topic := range resp.(*kmsg.ShareFetchResponse).Topics {
		for _, a := range topic.Partitions[0].AcquiredRecords {
			got += fmt.Sprintf("%d#%d", a.FirstOffset, a.DeliveryCount)
		}
	}
	if got != want || errorsIn(resp) != nil {
		t.Fatalf("acquired %q with errors %v, want %q", got, errorsIn(resp), want)
	}
}

func testShareSessions(t *testing.T, s *secured) {
	const accept, renew = 1, 4
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		of := s.newSubject(t)
		of.group = s.unique(readersGroup)
		wantErrors(t, "setting the start", s.ask(t, "admin", d, &kmsg.AlterShareGroupOffsetsRequest{GroupID: of.group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: of.topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
		}}))
		connect := func(user string) *wire { return dialWire(t, d.addrs[0], s.tlsOf(t, user), nil) }
		waiting := func(epoch int32) *kmsg.ShareFetchRequest {
			req := shareFetchOf(of, epoch)
			req.MaxWaitMillis = 200_000
			return req
		}
		user := s.userWith(t, onGroup(opRead), onTopic(opRead))
		first, second, third := connect("admin"), connect(user), connect(s.userWith(t, onGroup(opRead)))
		wantAcquired(t, first.ask(t, waiting(0)), "0#1")

		// All three users have the same member id.
		wantErrors(t, "another user's session", second.ask(t, shareAckOf(of, 1, 0, accept)), kerr.ShareSessionNotFound)
		wantAcquired(t, second.ask(t, shareFetchOf(of, 0)), "")
		wantErrors(t, "another user's record", second.ask(t, shareAckOf(of, 1, 0, accept)), kerr.InvalidRecordState)
		wantErrors(t, "fetching without the topic", third.ask(t, waiting(0)), kerr.TopicAuthorizationFailed)
		wantErrors(t, "acknowledging without the topic", third.ask(t, shareAckOf(of, 1, 0, accept)), kerr.TopicAuthorizationFailed)

		renewal := shareAckOf(of, 1, 0, renew)
		wantErrors(t, "an undeclared renewal", first.ask(t, renewal), kerr.InvalidRequest)
		renewal.ShareSessionEpoch, renewal.IsRenewAck = 2, true
		if resp := first.ask(t, renewal).(*kmsg.ShareAcknowledgeResponse); errorsIn(resp) != nil || resp.AcquisitionLockTimeoutMillis != 30_000 {
			t.Errorf("a renewal: %+v", resp)
		}

		// Losing the connection releases the record, and so does closing the session.
		mustSucceed(t, first.send(waiting(3)))
		first.Close()
		wantAcquired(t, second.ask(t, waiting(2)), "0#2")
		wantAcquired(t, second.ask(t, waiting(-1)), "")
		wantAcquired(t, second.ask(t, shareFetchOf(of, 0)), "0#3")
		wantErrors(t, "accepting", second.ask(t, shareAckOf(of, 1, 0, accept)))

		// A parked fetch acquires nothing after the group's ACL is gone.
		mustSucceed(t, second.send(waiting(2)))
		revocation := deleteACLsOf(user)
		revocation.Filters[0].ResourceType = kmsg.ACLResourceTypeGroup
		s.change(t, revocation, describeEveryACL())
		s.append(t, of.topic, strings.Repeat("x", 20_000))
		_, err := second.receive(waiting(2))
		mustSucceed(t, err)
		wantErrors(t, "acknowledging without the group", second.ask(t, shareAckOf(of, 3, 1, accept)), kerr.GroupAuthorizationFailed)

		limited := s.limited(t, "consumer_byte_rate", 100)
		s.createACLs(t, onGroup(opRead).allow(limited))
		resp := connect(limited).ask(t, waiting(0)).(*kmsg.ShareFetchResponse)
		if wantAcquired(t, resp, "1#1"); resp.ThrottleMillis < 100_000 {
			t.Errorf("throttled for %d ms, want about 200 s", resp.ThrottleMillis)
		}
	})
}

package proxy

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sharing connects to a gateway whose nodes lead one partition each, and returns a request that opens a session.
func sharing(t *testing.T, respond func(node int32, req *kmsg.ShareFetchRequest) *kmsg.ShareFetchResponse) (*producer, *kmsg.ShareFetchRequest) {
	s := newScript(t)
	s.led, s.share = []int32{1, 2}, respond
	return s.producer(), &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: new("m"), MaxRecords: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: [16]byte{1}, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}, {Partition: 1}}}}}
}

func shareResponse(p kmsg.ShareFetchResponseTopicPartition) *kmsg.ShareFetchResponse {
	return &kmsg.ShareFetchResponse{Topics: []kmsg.ShareFetchResponseTopic{{TopicID: [16]byte{1}, Partitions: []kmsg.ShareFetchResponseTopicPartition{p}}}}
}

// Both nodes always have a record. They take turns, and none is acquired before the client asks for it.
func TestShareFetchAcquiresWhatItDelivers(t *testing.T) {
	var acquired atomic.Int32
	p, req := sharing(t, func(node int32, req *kmsg.ShareFetchRequest) *kmsg.ShareFetchResponse {
		if req.MaxRecords == 0 {
			return new(kmsg.ShareFetchResponse)
		}
		return shareResponse(kmsg.ShareFetchResponseTopicPartition{
			Partition: node - 1, Records: []byte{byte(acquired.Add(1))}, AcquiredRecords: make([]kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, 1)})
	})
	for i := range int32(4) {
		req.ShareSessionEpoch, req.MaxWaitMillis = i, 60_000
		got := p.ask(req).(*kmsg.ShareFetchResponse).Topics[0].Partitions[0]
		if got.Partition != i%2 || len(got.Records) != 1 || got.Records[0] != byte(i+1) || acquired.Load() != i+1 {
			t.Errorf("fetch %d got %+v, and %d records are acquired", i, got, acquired.Load())
		}
	}
}

// Node 1 confirms its acknowledgement, and node 2 does not.
func TestShareAcknowledgementResults(t *testing.T) {
	moved := kmsg.ShareFetchResponseTopicPartition{Partition: 1, AcknowledgeErrorCode: kerr.NotLeaderForPartition.Code}
	moved.CurrentLeader.LeaderID, moved.CurrentLeader.LeaderEpoch = 1, 9
	for name, c := range map[string]struct {
		resp *kmsg.ShareFetchResponse
		want *kerr.Error
	}{
		"lost connection": {nil, kerr.NotLeaderForPartition},
		"lost session":    {&kmsg.ShareFetchResponse{ErrorCode: kerr.ShareSessionNotFound.Code}, kerr.NotLeaderForPartition},
		"no result":       {new(kmsg.ShareFetchResponse), kerr.UnknownServerError},
		"new leader":      {shareResponse(moved), kerr.NotLeaderForPartition},
	} {
		t.Run(name, func(t *testing.T) {
			var sent atomic.Int32
			p, req := sharing(t, func(node int32, req *kmsg.ShareFetchRequest) *kmsg.ShareFetchResponse {
				if len(req.Topics) == 0 || len(req.Topics[0].Partitions[0].AcknowledgementBatches) == 0 {
					return new(kmsg.ShareFetchResponse)
				}
				if sent.Add(1); node == 2 {
					return c.resp
				}
				return shareResponse(kmsg.ShareFetchResponseTopicPartition{})
			})
			p.ask(req)
			req.ShareSessionEpoch++
			for i := range 2 {
				req.Topics[0].Partitions[i].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
			}
			got := p.ask(req).(*kmsg.ShareFetchResponse).Topics[0].Partitions
			if got[0].AcknowledgeErrorCode != 0 || got[1].AcknowledgeErrorCode != c.want.Code || got[1].CurrentLeader.LeaderID != -1 || sent.Load() != 2 {
				t.Errorf("%+v after %d acknowledgements", got, sent.Load())
			}
		})
	}
}

// Node 1 fills the response, or the client asks for no records. Node 2 learns of its partition all the same.
func TestShareFetchAnnouncesPartitions(t *testing.T) {
	for maxRecords := range int32(2) {
		var named [3]atomic.Int32
		p, req := sharing(t, func(node int32, req *kmsg.ShareFetchRequest) *kmsg.ShareFetchResponse {
			if named[node].Add(int32(len(req.Topics))); req.MaxRecords == 0 {
				return new(kmsg.ShareFetchResponse)
			}
			if named[2].Load() == 0 {
				t.Error("records are acquired before the announcement")
			}
			return shareResponse(kmsg.ShareFetchResponseTopicPartition{Records: []byte{1}, AcquiredRecords: make([]kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, 1)})
		})
		req.MaxRecords = maxRecords
		if p.ask(req); named[1].Load() != 1 || named[2].Load() != 1 {
			t.Errorf("a fetch of %d records names the partitions %d and %d times", maxRecords, named[1].Load(), named[2].Load())
		}
	}
}

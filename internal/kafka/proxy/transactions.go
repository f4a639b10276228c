package proxy

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka"
)

func (s *session) describeTransactions(call *kafka.Call, req *kmsg.DescribeTransactionsRequest) {
	type state = kmsg.DescribeTransactionsResponseTransactionState
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	resp.TransactionStates = byCoordinator(s, call, kafka.TransactionKey, req.TransactionalIDs, func(some []string) kmsg.Request {
		return &kmsg.DescribeTransactionsRequest{Version: req.Version, TransactionalIDs: some}
	}, func(resp kmsg.Response, each func(string, int16, state)) {
		for _, t := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
			each(t.TransactionalID, t.ErrorCode, t)
		}
	})
	call.Reply(resp)
}

// listTransactions is listGroups for transactional ids.
func (s *session) listTransactions(call *kafka.Call, req *kmsg.ListTransactionsRequest) {
	resp := kmsg.NewPtrListTransactionsResponse()
	seen := make(map[string]bool)
	_, holdsCommits := txn.HoldOf(req)
	_, holdsCompaction := txn.CompactionHoldOf(req)
	holds := holdsCommits || holdsCompaction // its sender checks which partitions have responded
	tagged.WantTransactionCoverage.Mark(req)
	var tally clientutil.Tally
	s.allNodes(call, req, func(_ int32, r kmsg.Response, err error) {
		if holds && errors.Is(err, errDown) {
			return
		}
		if err != nil {
			tally.Fail(err)
			return
		}
		one := r.(*kmsg.ListTransactionsResponse)
		tally.AddTransactions(one)
		resp.UnknownStateFilters = one.UnknownStateFilters
		if quiets, ok := txn.QuietsOf(one); ok {
			txn.AddQuiets(resp, quiets)
		}
		if led, ok := txn.LeadershipsOf(one); ok {
			txn.AddLeaderships(resp, led)
		}
		for _, t := range one.TransactionStates {
			if !seen[t.TransactionalID] {
				seen[t.TransactionalID] = true
				resp.TransactionStates = append(resp.TransactionStates, t)
			}
		}
	})
	resp.ErrorCode = listingCode(&tally)
	call.Reply(resp)
}

func (s *session) writeTxnMarkers(call *kafka.Call, req *kmsg.WriteTxnMarkersRequest) {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		codes := s.writeMarker(call, req.Version, m)
		rm := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			rt := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, index := range t.Partitions {
				rt.Partitions = append(rt.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: index, ErrorCode: codes[0]})
				codes = codes[1:]
			}
			rm.Topics = append(rm.Topics, rt)
		}
		resp.Markers = append(resp.Markers, rm)
	}
	call.Reply(resp)
}

// writeMarker returns a code for each partition of a marker, in order.
func (s *session) writeMarker(call *kafka.Call, version int16, m kmsg.WriteTxnMarkersRequestMarker) []int16 {
	var parts []part
	for _, t := range m.Topics {
		for _, index := range t.Partitions {
			parts = append(parts, part{topicKey{name: t.Topic}, index})
		}
	}
	q := pieces[*kmsg.WriteTxnMarkersRequest, int16]{
		s: s, call: call, parts: parts, limit: splitLimit, once: true,
		request: func(at []int) *kmsg.WriteTxnMarkersRequest {
			some := m
			some.Topics = nil
			for _, i := range at {
				some.Topics = append(some.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: parts[i].name, Partitions: []int32{parts[i].index}})
			}
			return &kmsg.WriteTxnMarkersRequest{Version: version, Markers: []kmsg.WriteTxnMarkersRequestMarker{some}}
		},
		results: func(resp kmsg.Response, each func(part, int16, int16)) {
			for _, rm := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
				for _, t := range rm.Topics {
					for _, p := range t.Partitions {
						each(part{topicKey{name: t.Topic}, p.Partition}, p.ErrorCode, p.ErrorCode)
					}
				}
			}
		},
		refused: func(_ int, code int16) int16 { return code },
	}
	return q.ask()
}

package proxy

import (
	"errors"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka"
)

// A producer's requests go to a coordinator as those of groups do (groups.go), and are never sent
// twice: a repeated EndTxn could end the next transaction.

// transactionCode is groupCode for a producer's request.
func transactionCode(req kmsg.Request, body []byte) int16 {
	switch resp, _ := decode(req, body); resp := resp.(type) { // what can't be decoded is the client's to refuse
	case *kmsg.InitProducerIDResponse:
		return resp.ErrorCode
	case *kmsg.AddOffsetsToTxnResponse:
		return resp.ErrorCode
	case *kmsg.EndTxnResponse:
		return resp.ErrorCode
	case *kmsg.AddPartitionsToTxnResponse:
		if len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
			return resp.Topics[0].Partitions[0].ErrorCode
		}
		for _, listed := range resp.Transactions {
			if len(listed.Topics) > 0 && len(listed.Topics[0].Partitions) > 0 {
				return listed.Topics[0].Partitions[0].ErrorCode
			}
		}
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if movedGroup(p.ErrorCode) {
					return p.ErrorCode
				}
			}
		}
	}
	return 0
}

// refuseTransaction is the error response to a producer's request.
func refuseTransaction(req kmsg.Request, err *kerr.Error) kmsg.Response {
	code := err.Code
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest:
		return &kmsg.InitProducerIDResponse{ErrorCode: code, ProducerID: -1, ProducerEpoch: -1}
	case *kmsg.AddOffsetsToTxnRequest:
		return &kmsg.AddOffsetsToTxnResponse{ErrorCode: code}
	case *kmsg.EndTxnRequest:
		return &kmsg.EndTxnResponse{ErrorCode: code, ProducerID: -1, ProducerEpoch: -1}
	case *kmsg.AddPartitionsToTxnRequest:
		resp := kmsg.NewPtrAddPartitionsToTxnResponse()
		resp.ErrorCode = code // from version 4 on, in place of the topics
		for _, t := range req.Topics {
			rt := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
			for _, index := range t.Partitions {
				rt.Partitions = append(rt.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: index, ErrorCode: code})
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp
	case *kmsg.TxnOffsetCommitRequest:
		resp := kmsg.NewPtrTxnOffsetCommitResponse()
		for _, t := range req.Topics {
			rt := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				rt.Partitions = append(rt.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp
	}
	panic("BUG: not a request for one coordinator: " + kmsg.NameForKey(req.Key()))
}

func (s *session) describeTransactions(call *kafka.Call, req *kmsg.DescribeTransactionsRequest) {
	type state = kmsg.DescribeTransactionsResponseTransactionState
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	resp.TransactionStates = byCoordinator(s, call, ofTransaction, req.TransactionalIDs, func(some []string) kmsg.Request {
		return &kmsg.DescribeTransactionsRequest{Version: req.Version, TransactionalIDs: some}
	}, func(resp kmsg.Response, each func(string, int16, state)) {
		for _, t := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
			each(t.TransactionalID, t.ErrorCode, t)
		}
	}, func(req kmsg.Request, err *kerr.Error) kmsg.Response {
		refused := kmsg.NewPtrDescribeTransactionsResponse()
		for _, id := range req.(*kmsg.DescribeTransactionsRequest).TransactionalIDs {
			refused.TransactionStates = append(refused.TransactionStates, state{TransactionalID: id, ErrorCode: err.Code})
		}
		return refused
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
	clientutil.AskForCoverage(&req.UnknownTags)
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
		tally.Add(one.ErrorCode, &one.UnknownTags)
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

package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// AddPartitionsToTxn (key 24), versions 0-5
//
//	2    PRODUCER_FENCED
//	3    flexible
//	4    a list of transactions, and verification
//	5    TRANSACTION_ABORTABLE
//
// All partitions are added, or none. Kafka's brokers use the list to verify many transactions at
// once. Only what a producer would send is served: one transaction that adds partitions.

func (s *controlServer) addPartitionsToTxn(ctx context.Context, x *exchange, req *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	if req.Version < 4 {
		return s.addPartitions(ctx, x, req)
	}
	if len(req.Transactions) != 1 || req.Transactions[0].VerifyOnly {
		return &kmsg.AddPartitionsToTxnResponse{ErrorCode: kerr.InvalidRequest.Code}
	}
	listed := req.Transactions[0]
	single := &kmsg.AddPartitionsToTxnRequest{TransactionalID: listed.TransactionalID, ProducerID: listed.ProducerID, ProducerEpoch: listed.ProducerEpoch}
	for _, t := range listed.Topics {
		single.Topics = append(single.Topics, kmsg.AddPartitionsToTxnRequestTopic(t))
	}
	result := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: listed.TransactionalID}
	for _, t := range s.addPartitions(ctx, x, single).Topics {
		rt := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition(p))
		}
		result.Topics = append(result.Topics, rt)
	}
	return &kmsg.AddPartitionsToTxnResponse{Transactions: []kmsg.AddPartitionsToTxnResponseTransaction{result}}
}

// addPartitions serves a request with the fields of versions 0 to 3.
func (s *controlServer) addPartitions(ctx context.Context, x *exchange, req *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	err := x.transactional(req.TransactionalID)
	refused := make(map[topicPartition]error)
	var partitions []txn.Partition
	for i := 0; i < len(req.Topics) && err == nil; i++ {
		t := &req.Topics[i]
		_, internal := writable(backend.TopicInfo{Name: t.Topic})
		denied := cmp.Or(x.topic(t.Topic), internal)
		for _, index := range t.Partitions {
			p, unknown := s.txnPartition(t.Topic, index)
			if why := cmp.Or(denied, unknown); why != nil {
				refused[topicPartition{t.Topic, index}] = why
			}
			partitions = append(partitions, p)
		}
	}
	if len(refused) > 0 {
		err = kerr.OperationNotAttempted
	} else if len(partitions) > 0 {
		err = s.opts.Transactions.AddToTransaction(ctx, x.transactor(req.TransactionalID, req.ProducerID, req.ProducerEpoch), partitions)
	}
	code := x.txnFailed(req.TransactionalID, err)
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	for _, t := range req.Topics {
		rt := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, index := range t.Partitions {
			own := codeOf(refused[topicPartition{t.Topic, index}])
			rt.Partitions = append(rt.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: index, ErrorCode: cmp.Or(own, code)})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// AddPartitionsToTxn (key 24)
//
//	2    PRODUCER_FENCED
//	3    flexible
//	4    a list of transactions, and verification
//	5    TRANSACTION_ABORTABLE
//
// All partitions are added, or none. Kafka's brokers use the list to verify many transactions at
// once. Only what a producer would send is served: one transaction that adds partitions.
var addPartitionsToTxnAPI = declaration{
	handler:  background((*controlServer).addPartitionsToTxn),
	versions: versions(0, 5),
	shape:    mustShape("s@0-3 8@0-3 2@0-3 [{ s [4] }]@0-3 [{ s 8 2 1 [{ s [4] }] }]@4+"),
	area:     transactionsArea,
	rule:     rule{transaction: auth.Write, topic: auth.Write},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(TransactionKey, extendedTransaction),
		errorCode: decodedCode(addPartitionsCode),
	},
	refusal:  refusedBy(refuseAddPartitionsToTxn),
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 2@4+ [{ s [{ s [{ 4 2 }] }] }]@4+ [{ s [{ 4 2 }] }]@0-3"),
	txn:           &txnVersions{fenced: 2, abortable: 5, v2: never},
}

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

// extendedTransaction returns the transactional id, wherever the request's version has it.
func extendedTransaction(req *kmsg.AddPartitionsToTxnRequest) string {
	if len(req.Transactions) > 0 {
		return req.Transactions[0].TransactionalID // the node refuses a request with more
	}
	return req.TransactionalID
}

// addPartitionsCode returns the code of the first partition. A coordinator that has moved gives all the same.
func addPartitionsCode(resp *kmsg.AddPartitionsToTxnResponse) int16 {
	if len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
		return resp.Topics[0].Partitions[0].ErrorCode
	}
	for _, listed := range resp.Transactions {
		if len(listed.Topics) > 0 && len(listed.Topics[0].Partitions) > 0 {
			return listed.Topics[0].Partitions[0].ErrorCode
		}
	}
	return 0
}

func refuseAddPartitionsToTxn(req *kmsg.AddPartitionsToTxnRequest, code int16) *kmsg.AddPartitionsToTxnResponse {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	resp.ErrorCode = code // from version 4 on, in place of the topics
	for _, t := range req.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, index := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: index, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

// AddPartitionsToTxn (key 24), versions 0-3
//
//	2    PRODUCER_FENCED
//	3    flexible
//
// Later versions are between Kafka's brokers. All partitions are added, or none.

func (s *Server) addPartitionsToTxn(ctx context.Context, x *exchange, req *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	err := x.transactional(req.TransactionalID)
	refused := make(map[topicPartition]error)
	var partitions []txn.Partition
	for i := 0; i < len(req.Topics) && err == nil; i++ {
		t := &req.Topics[i]
		_, internal := writable(TopicInfo{Name: t.Topic})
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

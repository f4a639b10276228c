package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AddOffsetsToTxn (key 25), versions 0-4
//
//	2    PRODUCER_FENCED
//	3    flexible
//	4    TRANSACTION_ABORTABLE
//
// It adds the group's partition of __consumer_offsets to the transaction.

func (s *controlServer) addOffsetsToTxn(ctx context.Context, x *exchange, req *kmsg.AddOffsetsToTxnRequest) *kmsg.AddOffsetsToTxnResponse {
	err := x.transactional(req.TransactionalID)
	if err == nil {
		err = x.group(req.Group)
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, enlistPatience)
		defer cancel()
		err = s.opts.Transactions.AddGroupToTransaction(ctx, x.transactor(req.TransactionalID, req.ProducerID, req.ProducerEpoch), req.Group)
	}
	resp := kmsg.NewPtrAddOffsetsToTxnResponse()
	resp.ErrorCode = x.txnFailed(req.TransactionalID, err)
	return resp
}

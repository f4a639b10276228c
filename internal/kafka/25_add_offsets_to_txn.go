package kafka

import (
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AddOffsetsToTxn (key 25)
//
//	2    PRODUCER_FENCED
//	3    flexible
//	4    TRANSACTION_ABORTABLE
//
// It adds the group's partition of __consumer_offsets to the transaction.
var addOffsetsToTxnAPI = declaration{
	handler:  background((*controlServer).addOffsetsToTxn),
	versions: versions(0, 4),
	shape:    mustShape("s 8 2 s"),
	area:     transactionsArea,
	rule:     rule{transaction: auth.Write, group: auth.Read},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(TransactionKey, func(req *kmsg.AddOffsetsToTxnRequest) string { return req.TransactionalID }),
		errorCode: decodedCode(func(resp *kmsg.AddOffsetsToTxnResponse) int16 { return resp.ErrorCode }),
	},
	refusal:  refusedBy(refuseAddOffsetsToTxn),
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 2"),
	txn:           &txnVersions{fenced: 2, abortable: 4, v2: never},
}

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

func refuseAddOffsetsToTxn(_ *kmsg.AddOffsetsToTxnRequest, code int16) *kmsg.AddOffsetsToTxnResponse {
	return &kmsg.AddOffsetsToTxnResponse{ErrorCode: code}
}

package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// EndTxn (key 26)
//
//	2    PRODUCER_FENCED
//	3    flexible
//	4    TRANSACTION_ABORTABLE
//	5    a new epoch for the next transaction (KIP-890)
//
// Below version 5 nothing tells a delayed request from one for the producer's next transaction
// (KAFKA-17754). If that was begun on a newer connection, this one is closed: a client that still
// waits on it asks again.
var endTxnAPI = declaration{
	handler:  background((*controlServer).endTxn),
	versions: versions(0, 5),
	shape:    mustShape("s 8 2 1"),
	area:     transactionsArea,
	rule:     rule{transaction: auth.Write},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(TransactionKey, func(req *kmsg.EndTxnRequest) string { return req.TransactionalID }),
		errorCode: decodedCode(func(resp *kmsg.EndTxnResponse) int16 { return resp.ErrorCode }),
	},
	refusal:  refusedBy(refuseEndTxn),
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 2 8@5+ 2@5+"),
	txn:           &txnVersions{fenced: 2, abortable: 4, v2: 5},
}

func (s *controlServer) endTxn(ctx context.Context, x *exchange, req *kmsg.EndTxnRequest) *kmsg.EndTxnResponse {
	var next txn.Producer
	err := x.transactional(req.TransactionalID)
	if err == nil {
		next, err = s.opts.Transactions.EndTransaction(ctx, x.transactor(req.TransactionalID, req.ProducerID, req.ProducerEpoch), req.Commit)
	}
	if errors.Is(err, backend.ErrSuperseded) {
		x.conn.abort(err)
		return nil
	}
	if err != nil {
		next = txn.Nobody
	}
	resp := kmsg.NewPtrEndTxnResponse()
	resp.ErrorCode = x.txnFailed(req.TransactionalID, err)
	resp.ProducerID = next.ID
	resp.ProducerEpoch = next.Epoch
	return resp
}

func refuseEndTxn(_ *kmsg.EndTxnRequest, code int16) *kmsg.EndTxnResponse {
	return &kmsg.EndTxnResponse{ErrorCode: code, ProducerID: -1, ProducerEpoch: -1}
}

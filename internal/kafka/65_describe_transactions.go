package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeTransactions (key 65) (KIP-664)
//
// Topics that the caller may not describe are left out.
var describeTransactionsAPI = declaration{
	handler:  background((*controlServer).describeTransactions),
	versions: versions(0, 0),
	shape:    mustShape("[s]"),
	area:     transactionsArea,
	rule:     rule{transaction: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  refusedBy(refuseDescribeTransactions),
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ 2 s s 4 8 8 2 [{ s [4] }] }]"),
}

func (s *controlServer) describeTransactions(ctx context.Context, x *exchange, req *kmsg.DescribeTransactionsRequest) *kmsg.DescribeTransactionsResponse {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	seen := make(once[string])
	for _, id := range req.TransactionalIDs {
		if !seen.first(id) {
			continue
		}
		var state txn.State
		err := x.transactional(id)
		if err == nil {
			state, err = s.opts.Transactions.DescribeTransaction(ctx, id)
		}
		if err == nil && !state.Known() {
			err = kerr.TransactionalIDNotFound
		}
		one := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: x.txnFailed(id, err)}
		if err == nil {
			x.describeTransaction(&one, state)
		}
		resp.TransactionStates = append(resp.TransactionStates, one)
	}
	return resp
}

func (x *exchange) describeTransaction(one *kmsg.DescribeTransactionsResponseTransactionState, state txn.State) {
	one.State = state.Phase.String()
	one.TimeoutMillis = int32(state.Timeout.Milliseconds())
	one.StartTimestamp = state.Started
	one.ProducerID = state.Producer.ID
	one.ProducerEpoch = state.Producer.Epoch
	for _, p := range state.Partitions {
		if n := len(one.Topics); n > 0 && one.Topics[n-1].Topic == p.Topic {
			one.Topics[n-1].Partitions = append(one.Topics[n-1].Partitions, p.Index)
		} else if x.seesTopic(p.Topic) {
			one.Topics = append(one.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.Topic, Partitions: []int32{p.Index}})
		}
	}
}

func refuseDescribeTransactions(req *kmsg.DescribeTransactionsRequest, code int16) *kmsg.DescribeTransactionsResponse {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range req.TransactionalIDs {
		refused := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: code}
		resp.TransactionStates = append(resp.TransactionStates, refused)
	}
	return resp
}

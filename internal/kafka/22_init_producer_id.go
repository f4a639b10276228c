package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// InitProducerId (key 22)
//
//	2    flexible
//	3    the producer's present id and epoch (KIP-360)
//	4    PRODUCER_FENCED
//
// An idempotent producer gets a new id with epoch 0, also when it has one and
// asks for a higher epoch: a new id is as good, and nobody need know the old.
// A transactional id goes to its coordinator, which fences the previous producer.
var initProducerIDAPI = declaration{
	handler:  background((*controlServer).initProducerID),
	versions: versions(0, 5),
	shape:    mustShape("s 4 8@3+ 2@3+"),
	area:     transactionsArea,
	rule:     rule{transaction: auth.Write, topic: auth.Write, cluster: auth.IdempotentWrite}, // without an id, any topic or the cluster
	audit:    notAudited,
	route: route{
		to:         ToCoordinator,
		key:        initProducerKey,
		otherwise:  ToAnyNode,
		errorCode:  decodedCode(func(resp *kmsg.InitProducerIDResponse) int16 { return resp.ErrorCode }),
		repeatable: true,
	},
	refusal:  refusedBy(refuseInitProducerID),
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 2 8 2"),
	txn:           &txnVersions{fenced: 4, abortable: 5, v2: never},
}

var errHalfProducer = backend.Errorf(kerr.InvalidRequest, "give both a producer id and an epoch, or neither")

func (s *controlServer) initProducerID(ctx context.Context, x *exchange, req *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	resp := kmsg.NewPtrInitProducerIDResponse()
	p, err := s.producerFor(ctx, x, req)
	if err != nil {
		p = txn.Nobody
	}
	if errors.Is(err, budget.ErrExceeded) && x.conn.librdkafka.Load() {
		err = kerr.TransactionalIDAuthorizationFailed // it would retry POLICY_VIOLATION silently
	}
	resp.ErrorCode = x.txnFailed("", err)
	resp.ProducerID = p.ID
	resp.ProducerEpoch = p.Epoch
	return resp
}

func (s *controlServer) producerFor(ctx context.Context, x *exchange, req *kmsg.InitProducerIDRequest) (p txn.Producer, err error) {
	if req.TransactionalID != nil {
		err = x.transactional(*req.TransactionalID)
	} else if !s.opts.Gate.GrantedSome(x.caller, x.api.rule.topic, auth.TopicType) {
		err = x.cluster()
	}
	switch {
	case err != nil:
		return p, err
	case (req.ProducerID == -1) != (req.ProducerEpoch == -1):
		return p, errHalfProducer
	case req.TransactionalID != nil:
		by := x.transactor(*req.TransactionalID, req.ProducerID, req.ProducerEpoch)
		return s.initAudited(budget.WithCreator(ctx, x.creator()), x, by, millis(req.TransactionTimeoutMillis))
	}
	p.ID, err = s.backend.InitProducerID(ctx)
	return p, err
}

// initAudited initialises a transactional id, and records it if that fences another producer. Administrators abort
// transactions that way.
func (s *controlServer) initAudited(ctx context.Context, x *exchange, by backend.Transactor, timeout time.Duration) (txn.Producer, error) {
	if s.opts.Gate == nil {
		return s.opts.Transactions.InitTransactions(ctx, by, timeout)
	}
	before, describeErr := s.opts.Transactions.DescribeTransaction(ctx, by.ID)
	producer, err := s.opts.Transactions.InitTransactions(ctx, by, timeout)

	id := auth.TransactionalID(by.ID)
	wasOpen := describeErr == nil && before.Phase == txn.Ongoing
	mayHaveExisted := describeErr != nil || before.Known()
	switch {
	case wasOpen:
		outcome := err
		if errors.Is(err, kerr.ConcurrentTransactions) { // the abort is decided, and its markers are being written
			outcome = nil
		}
		x.auditChange(id, fmt.Sprintf("abort the transaction of producer %d", before.Producer.ID), outcome)
	case err == nil && mayHaveExisted:
		s.opts.Gate.ChangedRoutinely(x.caller, x.api.name, id)
	}
	return producer, err
}

// initProducerKey returns the transactional id. Any node serves a producer that has none.
func initProducerKey(request kmsg.Request) (CoordinatorKey, bool) {
	id := request.(*kmsg.InitProducerIDRequest).TransactionalID
	if id == nil {
		return CoordinatorKey{}, false
	}
	return CoordinatorKey{Type: TransactionKey, Name: *id}, true
}

func refuseInitProducerID(_ *kmsg.InitProducerIDRequest, code int16) *kmsg.InitProducerIDResponse {
	return &kmsg.InitProducerIDResponse{ErrorCode: code, ProducerID: -1, ProducerEpoch: -1}
}

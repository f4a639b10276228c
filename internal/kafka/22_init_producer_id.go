package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// InitProducerId (key 22), versions 0-5
//
//	2    flexible
//	3    the producer's present id and epoch (KIP-360)
//	4    PRODUCER_FENCED
//
// An idempotent producer gets a new id with epoch 0, also when it has one and
// asks for a higher epoch: a new id is as good, and nobody need know the old.
// A transactional id goes to its coordinator, which fences the previous producer.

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
	resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = x.txnFailed("", err), p.ID, p.Epoch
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

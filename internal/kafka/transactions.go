package kafka

import (
	"errors"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// atLevel reports whether the cluster has a feature level.
func (s *services) atLevel(level int) bool { return s.opts.Level != nil && s.opts.Level() >= level }

// transactional admits a request about a transactional id.
func (x *exchange) transactional(id string) error {
	if err := x.transaction(id); err != nil {
		return err
	}
	return x.hasTransactions()
}

// hasTransactions fails with an error that is fatal to the client, which would retry most others
// for ever.
func (x *exchange) hasTransactions() error {
	if x.conn.srv.atLevel(featurelevel.Transactions) {
		return nil
	}
	code := kerr.UnsupportedVersion
	if x.conn.librdkafka.Load() {
		code = kerr.TransactionalIDAuthorizationFailed
	}
	return backend.Errorf(code, "transactions need feature level %d: upgrade all nodes, and run raftsman cluster level --raise", featurelevel.Transactions)
}

// txnVersions are the first versions of an API that have a feature of transactions, or never.
type txnVersions struct {
	fenced    int16 // the code PRODUCER_FENCED
	abortable int16 // the code TRANSACTION_ABORTABLE
	v2        int16 // version 2 of the protocol (KIP-890)
}

func (x *exchange) transactor(id string, producer int64, epoch int16) backend.Transactor {
	return backend.Transactor{
		ID:         id,
		Producer:   txn.Producer{ID: producer, Epoch: epoch},
		V2:         x.version >= x.api.txn.v2,
		Connection: x.conn.serial,
	}
}

// txnCode replaces a code that the request's version does not have.
func (x *exchange) txnCode(code int16) int16 {
	since := x.api.txn
	switch {
	case since == nil: // an administrator's request
		return code
	case code == kerr.ProducerFenced.Code && x.version < since.fenced:
		return kerr.InvalidProducerEpoch.Code
	case code == kerr.TransactionAbortable.Code && x.version < since.abortable:
		return kerr.InvalidTxnState.Code
	}
	return code
}

// txnFailed counts an error, if there is one, and returns its code.
func (x *exchange) txnFailed(id string, err error) int16 {
	if err != nil {
		x.conn.srv.partitionFailed(x, id, err)
	}
	return x.txnCode(codeOf(err))
}

// txnPartition finds a partition by its topic's name.
func (s *controlServer) txnPartition(topic string, index int32) (txn.Partition, error) {
	info, ok := s.backend.Topic(topic)
	if !ok || !partitionExists(&info, index) {
		return txn.Partition{}, kerr.UnknownTopicOrPartition
	}
	return txn.Partition{Topic: topic, TopicID: uuid.UUID(info.ID).String(), Index: index}, nil
}

// unavailable reports whether an error of a coordinator goes away by itself.
func unavailable(err error) bool {
	return errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.ConcurrentTransactions)
}

package broker

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// A client learns that a switch has refused a part of its transaction only once the rest cannot commit.
// Until then it is asked to retry.

// vetoRefusedBatch wraps the callback of a transactional write. It does not ask whether the partition is still
// sealed or mirrored, because that may have ended since the refusal.
func (l localPartition) vetoRefusedBatch(w backend.Write, done func(backend.AppendResult)) func(backend.AppendResult) {
	return func(r backend.AppendResult) {
		if !errors.Is(r.Err, kerr.PolicyViolation) || l.p.Mirror().Generation() == 0 {
			done(r)
			return
		}
		l.transactions.Veto(*w.TransactionID, w.Number, func(err error) {
			if err != nil {
				r.Err = backend.Errorf(kerr.NotEnoughReplicas, "%v; the transaction's coordinator is not available: %v", r.Err, err)
			}
			done(r)
		})
	}
}

// vetoRefusedOffsets wraps the callback of a group.TxnCommit.
func (b *Broker) vetoRefusedOffsets(id string, number int64, done func(kmsg.Response, error)) func(kmsg.Response, error) {
	return func(resp kmsg.Response, err error) {
		if err != nil || !hasSealed(resp.(*kmsg.OffsetCommitResponse)) {
			done(resp, err)
			return
		}
		b.Transactions.Veto(id, number, func(err error) {
			code := kerr.IllegalGeneration // clients of every version abort and continue
			if err != nil {
				code = kerr.CoordinatorLoadInProgress
			}
			done(nil, backend.Errorf(code, "the transaction has offsets of a topic that is sealed for a switch"))
		})
	}
}

func hasSealed(resp *kmsg.OffsetCommitResponse) bool {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == group.ErrSealed.Code {
				return true
			}
		}
	}
	return false
}

package partition

import (
	"math"
	"testing"

	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/pkg/replication"
)

func TestOwnTransactionBecomesOverdue(t *testing.T) {
	r := newTransactor(t)
	r.is(r.write(txn(7, 0, 1), "k", "v"), nil)
	r.prints(txn(7, 0, 1), false)(r.p.Overdue(r.now))
	r.prints(txn(7, 0, 1), true)(r.p.Overdue(r.now + 1))
	r.p.setStatus(replication.Status{})
	r.prints(txn(7, 0, 1), false)(r.p.Overdue(r.now + 1))
}

// No coordinator knows these transactions, so an overdue one would be aborted as lost.
func TestTransactionsWithoutACoordinatorAreNeverOverdue(t *testing.T) {
	mirrored, restored, adopted := newMirroring(t), newTransactor(t), newTransactor(t)
	mirrored.want(nil, MirrorStep{}, foreign(0, 1, true))
	restored.apply(command{kind: kindRefillBegin, arg: [2]int64{1, 0}}, nil)
	restored.apply(command{kind: kindRefill, arg: [2]int64{1}}, foreign(0, 1, true))
	adopted.p.state.transactions = txnstate.Restore(reopened(nil, Adoption{Committed: []txnstate.Open{{Transaction: txn(7, 0, 0)}}}))
	adopted.is(adopted.write(txn(8, 0, 0), "k", "v"), nil)

	for name, p := range map[string]*Partition{"mirrored": mirrored.p, "restored": restored.p, "adopted": adopted.p} {
		if open, overdue := p.Overdue(math.MaxInt64); overdue || open.ProducerID != 7 {
			t.Errorf("%s: %+v is open, overdue: %t", name, open, overdue)
		}
	}
}

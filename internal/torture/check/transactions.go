package check

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// transaction is what is known of one. It is freed when its writes are forgotten.
type transaction struct {
	id       int64 // of the operation
	client   string
	instance int64
	is       history.Outcome // "" while it is open
	asked    bool            // its client has asked for the commit
	fenced   bool            // when it asked
	// visible and absent are the first operations that showed a part of it, and that lacked one.
	visible, absent int64
	reported        bool

	// What takes effect when it is known to be committed.
	inputs []input
	offers []*offer
}

// mayCommit reports whether nothing rules out that the transaction is committed.
func (x *transaction) mayCommit() bool { return x.asked && x.is != history.Failed && x.absent == 0 }

func (x *transaction) committed() bool { return x.is == history.OK || x.visible != 0 }

// transactions is the checker's state for them.
type transactions struct {
	logs      map[key]*txnLog
	offsets   map[groupKey]*txnOffsets
	instances map[string]int64 // the newest of each client
	exposed   map[int64]bool   // to a late request of version 1; false once an anomaly is counted
	kept      int              // keptWrites
}

func newTransactions() transactions {
	return transactions{make(map[key]*txnLog), make(map[groupKey]*txnOffsets), make(map[string]int64), make(map[int64]bool), keptWrites}
}

// beginTransactional takes the begin of any operation.
func (c *Checker) beginTransactional(op *pending) {
	switch op.Op {
	case history.Transact:
		op.txn = &transaction{id: op.ID, client: op.Client, instance: op.N}
	case history.Late:
		c.txns.exposed[op.Txn] = true
	case history.StableOffset:
		c.beginStableOffset(op)
	case history.Write, history.Offer, history.Decide:
		within := c.open[op.Txn]
		if within == nil || within.txn == nil {
			c.odd(op.Event, fmt.Sprintf("transaction %d is not open", op.Txn))
			return
		}
		switch op.txn = within.txn; op.Op {
		case history.Offer:
			c.beginOffer(op)
		case history.Decide:
			op.txn.asked, op.txn.fenced = true, c.txns.instances[op.txn.client] > op.txn.instance
		}
	}
}

// endTransactional takes the end of any operation.
func (c *Checker) endTransactional(op *pending, e history.Event) {
	switch {
	case op.Op == history.Transact:
		c.endTransaction(op, e)
	case op.Op == history.StableOffset:
		c.endStableOffset(op, e)
	case e.Is != history.OK:
	case op.Op == history.Init:
		c.txns.instances[op.Client] = max(c.txns.instances[op.Client], op.N)
	case op.Op == history.Write && op.txn != nil:
		c.endWrite(op, e)
	case op.Op == history.ReadCommitted:
		c.endReadCommitted(op, e)
	}
}

func (c *Checker) endTransaction(op *pending, e history.Event) {
	x := op.txn
	if x.is = e.Is; e.Is == history.OK && !x.asked {
		c.odd(e, "a transaction is committed without a request")
	}
	c.judge(x, op, e.T, -1)
}

// present notes that a committed reader was shown a part of a transaction.
func (c *Checker) present(x *transaction, op *pending, t, offset int64) {
	if x.visible == 0 {
		x.visible = op.ID
		c.judge(x, op, t, offset)
	}
}

// missing notes that a committed reader was not shown a part of a transaction.
func (c *Checker) missing(x *transaction, op *pending, t, offset int64) {
	if x.absent == 0 {
		x.absent = op.ID
		c.judge(x, op, t, offset)
	}
}

// judge looks at a transaction after an operation has shown something new of it.
func (c *Checker) judge(x *transaction, op *pending, t, offset int64) {
	var kind, why string
	switch {
	case x.reported || !x.committed():
		return
	case x.fenced:
		kind, why = "fenced-commit", "is committed, though a newer instance had its transactional id before it asked"
	case x.is == history.Failed:
		kind, why = "aborted-read", fmt.Sprintf("was aborted, but operation %d shows it", x.visible)
	case !x.asked:
		kind, why = "undecided-read", fmt.Sprintf("has not asked for its commit, but operation %d shows it", x.visible)
	case x.absent != 0 && x.visible != 0:
		kind, why = "torn-transaction", fmt.Sprintf("is partly visible: operation %d shows a part, and %d lacks one", x.visible, x.absent)
	case x.absent != 0:
		kind, why = "lost-transaction", fmt.Sprintf("was acknowledged, but operation %d lacks a part of it", x.absent)
	default:
		c.takeEffect(x, op, t)
		return
	}
	x.reported = true
	c.anomaly(x.id, violation(kind, op, t, offset, "transaction %d of %s %s", x.id, x.client, why))
}

// anomaly notes a violation of a transaction, unless a late request of version 1 explains it.
func (c *Checker) anomaly(txn int64, v Violation) {
	uncounted, exposed := c.txns.exposed[txn]
	switch {
	case !exposed:
		v.Ops = append(v.Ops, txn)
		c.note(v)
	case uncounted:
		c.txns.exposed[txn] = false
		c.report.LateAnomalies++
	}
}

// takeEffect counts the offsets and the inputs of a committed transaction, once.
func (c *Checker) takeEffect(x *transaction, op *pending, t int64) {
	for _, o := range x.offers {
		o.commit()
	}
	for _, in := range x.inputs {
		w := in.log.at(in.offset)
		switch {
		case w == nil: // forgotten
		case w.processed != 0 && !x.reported:
			x.reported = true
			v := violation("processed-twice", op, t, in.offset, "transactions %d and %d both have an output for offset %d", w.processed, x.id, in.offset)
			v.Topic, v.Partition = in.log.topic, in.log.partition
			c.anomaly(x.id, v)
		default:
			w.processed = x.id
		}
	}
	x.inputs, x.offers = nil, nil
}

package check

import (
	"slices"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// txnOffsets is a group's offset of a partition, which only transactions commit.
type txnOffsets struct {
	log    *txnLog
	offers []*offer // those that a fetch may still return
	newest *offer   // the highest that is known to be committed
	open   int      // fetches under way
}

// offer is an offset in a transaction.
type offer struct {
	of     *txnOffsets
	offset int64
	txn    *transaction
}

func (o *offer) commit() {
	if g := o.of; g.newest == nil || o.offset > g.newest.offset {
		g.newest, g.log.consumed = o, max(g.log.consumed, o.offset)
	}
}

func (c *Checker) txnOffsets(op *pending) *txnOffsets {
	k := groupKey{key{op.Topic, op.Partition}, op.Group}
	if c.txns.offsets[k] == nil {
		c.txns.offsets[k] = &txnOffsets{log: c.txnLog(op.Topic, op.Partition)}
	}
	return c.txns.offsets[k]
}

func (c *Checker) beginOffer(op *pending) {
	g := c.txnOffsets(op)
	o := &offer{g, op.Offset, op.txn}
	g.offers, op.txn.offers = append(g.offers, o), append(op.txn.offers, o)
}

func (c *Checker) beginStableOffset(op *pending) {
	g := c.txnOffsets(op)
	g.open++
	op.offer = g.newest
}

func (c *Checker) endStableOffset(op *pending, e history.Event) {
	g := c.txnOffsets(op)
	i := slices.IndexFunc(g.offers, func(o *offer) bool { return o.txn.id == e.Txn && o.offset == e.Offset })
	switch {
	case e.Is != history.OK:
	case e.Out && op.Via == history.Final:
		c.violate("hanging-transaction", op, e.T, -1, "the group's offset stays in an open transaction")
	case e.Out:
	case op.offer != nil && e.Offset < op.offer.offset:
		c.missing(op.offer.txn, op, e.T, e.Offset)
	case i >= 0:
		c.present(g.offers[i].txn, op, e.T, e.Offset)
	case e.Offset != -1:
		c.violate("commit-made-up", op, e.T, e.Offset, "%d is committed, but transaction %d has not written it", e.Offset, e.Txn)
	}
	if g.open--; g.open == 0 && g.newest != nil {
		g.offers = slices.DeleteFunc(g.offers, func(o *offer) bool { return o.offset < g.newest.offset })
	}
}

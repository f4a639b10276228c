package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// keptWrites is how many records of a partition are remembered at least after they were read.
const keptWrites = 1 << 15

// txnLog is a partition that transactions write to.
type txnLog struct {
	key
	writes   []write // acknowledged, by offset
	floor    int64   // those below are forgotten
	readTo   int64   // committed reads have covered all below
	consumed int64   // a group has committed this offset in a transaction

	visible offsetSet // what committed readers were shown, including forgotten writes

	// The last final read, if there is one.
	final        *pending
	finalT       int64
	stable, high int64
}

// write is a record of a transaction.
type write struct {
	offset    int64
	n         int64
	key       int64 // 0 outside of compacted topics
	txn       *transaction
	visible   bool
	processed int64 // the committed transaction that has its output
}

// input is a record that a transaction has an output for.
type input struct {
	log    *txnLog
	offset int64
}

func (c *Checker) txnLog(topic string, partition int32) *txnLog {
	k := key{topic, partition}
	if c.txns.logs[k] == nil {
		c.txns.logs[k] = &txnLog{key: k, visible: offsetSet{}}
	}
	return c.txns.logs[k]
}

func (l *txnLog) search(offset int64) (int, bool) {
	return slices.BinarySearchFunc(l.writes, offset, func(w write, offset int64) int { return cmp.Compare(w.offset, offset) })
}

// at returns the write at an offset or nil. It is valid until the next write.
func (l *txnLog) at(offset int64) *write {
	if i, ok := l.search(offset); ok {
		return &l.writes[i]
	}
	return nil
}

func (c *Checker) endWrite(op *pending, e history.Event) {
	if op.Count < 1 || op.Count > history.MaxTxnRecords {
		c.odd(op.Event, fmt.Sprintf("a write of %d records", op.Count))
		return
	}
	l := c.txnLog(op.Topic, op.Partition)
	c.report.Records += op.Count
	for i := range op.Count {
		w := write{offset: e.Offset + i, n: op.N + i, txn: op.txn}
		if op.Key > 0 {
			w.key = op.Key + i
		}
		if at, taken := l.search(w.offset); taken {
			c.violate("changed", op, e.T, w.offset, "offset %d was acknowledged to transaction %d before", w.offset, l.writes[at].txn.id)
		} else {
			l.writes = slices.Insert(l.writes, at, w)
		}
	}
	if s := op.Source; s != nil {
		for _, offset := range s.Offsets {
			op.txn.inputs = append(op.txn.inputs, input{c.txnLog(s.Topic, s.Partition), offset})
		}
	}
	if n := c.txns.kept; len(l.writes) >= 2*n && l.writes[n].offset <= l.readTo {
		c.judgeProcessed(l, l.writes[:n], e.T)
		l.floor = l.writes[n].offset
		l.writes = slices.Delete(l.writes, 0, n)
	}
}

// endReadCommitted compares the records of a read with the writes in the range that it covers.
func (c *Checker) endReadCommitted(op *pending, e history.Event) {
	l := c.txnLog(op.Topic, op.Partition)
	if e.Out {
		if start := c.part(op.Topic, op.Partition).startCeil; op.Offset >= start && op.Offset < l.readTo {
			c.violate("out-of-range", op, e.T, op.Offset, "offset %d was refused as out of range, though log start is at most %d and all below %d was read", op.Offset, start, l.readTo)
		}
		return
	}
	shown := make(map[int64]bool)
	for _, run := range e.Runs {
		for i, rec := range run.Records {
			offset := run.At + int64(i)
			shown[offset] = true
			c.shown(l, op, e.T, offset, rec)
		}
	}
	from, _ := l.search(op.Offset)
	to, _ := l.search(e.Offset)
	for i := to - 1; i >= from; i-- { // backwards: only a committed record replaces an earlier one
		if w := &l.writes[i]; !shown[w.offset] && w.txn.absent == 0 && !l.replaced(i) {
			c.missing(w.txn, op, e.T, w.offset)
		}
	}
	if op.Offset <= l.readTo {
		l.readTo = max(l.readTo, e.Offset)
	}
	if op.Via == history.Final {
		l.final, l.finalT, l.stable, l.high = op, e.T, e.Stable, e.High
	}
}

func (c *Checker) shown(l *txnLog, op *pending, t, offset int64, rec history.Record) {
	c.report.Observed++
	switch w := l.at(offset); {
	case offset < l.floor:
	case w == nil:
		txn, kind := rec.N/history.MaxTxnRecords, "aborted-read"
		if c.open[txn] != nil {
			kind = "undecided-read"
		}
		c.anomaly(txn, violation(kind, op, t, offset, "offset %d holds %s, which no transaction that asked for its commit has written there", offset, rec))
	case rec != history.Record{Client: w.txn.client, N: w.n}:
		c.anomaly(w.txn.id, violation("changed", op, t, offset, "offset %d holds %s, and was acknowledged for %s/%d", offset, rec, w.txn.client, w.n))
	default:
		w.visible = true
		l.visible.add(offset)
		c.present(w.txn, op, t, offset)
	}
}

// replaced reports whether compaction may have removed a write for a later one with its key.
func (l *txnLog) replaced(i int) bool {
	key := l.writes[i].key
	return key != 0 && slices.ContainsFunc(l.writes[i+1:], func(w write) bool { return w.key == key && w.txn.mayCommit() })
}

// judgeProcessed reports the first of some writes that its group has passed without an output.
func (c *Checker) judgeProcessed(l *txnLog, writes []write, t int64) {
	if i := slices.IndexFunc(writes, func(w write) bool { return w.visible && w.processed == 0 && w.offset < l.consumed }); i >= 0 {
		w := writes[i]
		c.note(Violation{Kind: "not-processed", Topic: l.topic, Partition: l.partition, Offset: w.offset, T: t, Ops: []int64{w.txn.id},
			Text: fmt.Sprintf("offset %d has no output, though the group has committed %d", w.offset, l.consumed)})
	}
}

// finishTransactions judges what the final reads have left.
func (c *Checker) finishTransactions() {
	for _, k := range slices.SortedFunc(maps.Keys(c.txns.logs), key.compare) {
		l := c.txns.logs[k]
		c.report.Partitions++
		c.judgeProcessed(l, l.writes, int64(c.report.Seconds*1e9))
		switch {
		case l.final != nil && l.stable < l.high:
			c.violate("hanging-transaction", l.final, l.finalT, l.stable, "the last stable offset stays at %d, below the high watermark %d", l.stable, l.high)
		case l.final == nil || l.readTo < l.high:
			c.report.Unread = append(c.report.Unread, fmt.Sprintf("%s/%d", l.topic, l.partition))
		default:
			beyond, _ := l.search(l.high)
			for _, w := range l.writes[beyond:] {
				c.missing(w.txn, l.final, l.finalT, w.offset)
			}
		}
	}
}

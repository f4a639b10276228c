package check

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// Shares counts records of share groups. An acknowledgement counts when it is confirmed.
type Shares struct {
	Acquired    int `json:"acquired"`
	Accepted    int `json:"accepted"`
	Released    int `json:"released"`
	Rejected    int `json:"rejected"`
	Renewed     int `json:"renewed"`
	DeadLetters int `json:"dead_letters"`
}

// offsetSet has a bit for each offset.
type offsetSet map[int64]uint64

func (s offsetSet) add(offset int64)      { s[offset>>6] |= 1 << (offset & 63) }
func (s offsetSet) has(offset int64) bool { return s[offset>>6]&(1<<(offset&63)) != 0 }

func (s offsetSet) sorted() (all []int64) {
	for _, i := range slices.Sorted(maps.Keys(s)) {
		for word := s[i]; word != 0; word &= word - 1 {
			all = append(all, i<<6+int64(bits.TrailingZeros64(word)))
		}
	}
	return all
}

type queueKey struct {
	key
	group string
}

// queue is a share group's progress in a partition.
type queue struct {
	confirmed offsetSet // accepted or rejected, with a confirmation
	handled   offsetSet // dead-lettered, or accepted in a request that may have taken effect
	drained   bool
}

type queued struct {
	*queue
	offset int64
}

func (c *Checker) queue(op *pending) *queue {
	k := queueKey{key{op.Topic, op.Partition}, op.Group}
	if c.queues[k] == nil {
		c.queues[k] = &queue{confirmed: offsetSet{}, handled: offsetSet{}}
	}
	if c.report.Shares == nil {
		c.report.Shares = new(Shares)
	}
	return c.queues[k]
}

// endShared takes the end of any operation.
func (c *Checker) endShared(op *pending, e history.Event) {
	switch op.Op {
	case history.Acquire:
		for _, op.Partition = range slices.Sorted(maps.Keys(e.Acquired)) {
			c.acquired(op, e.T, e.Acquired[op.Partition])
		}
		delete(c.acquiring, op.ID)
	case history.Acknowledge:
		if op.Acks != nil && e.Is != history.Failed {
			c.acknowledged(c.queue(op), op.Acks, e.Is == history.OK)
		}
	case history.DeadLetter:
		c.queue(op).handled.add(op.Offset)
		c.report.Shares.DeadLetters++
	case history.Drained:
		c.drained(op)
	}
}

func (c *Checker) acquired(op *pending, t int64, runs []history.Run) {
	q := c.queue(op)
	for _, run := range runs {
		c.report.Shares.Acquired += len(run.Records)
		for i, rec := range run.Records {
			offset := run.At + int64(i)
			if q.confirmed.has(offset) && !c.acquiring[op.ID][queued{q, offset}] {
				c.violate("delivered-again", op, t, offset, "offset %d was acquired, though its acknowledgement was confirmed before the fetch began", offset)
			}
			if op.Via == history.Isolated {
				c.shown(c.txnLog(op.Topic, op.Partition), op, t, offset, rec)
			} else {
				c.place(c.part(op.Topic, op.Partition), op, t, offset, rec, run.Epoch)
			}
		}
	}
}

func (c *Checker) acknowledged(q *queue, acks *history.Acks, confirmed bool) {
	for _, offset := range acks.Accept {
		q.handled.add(offset)
	}
	if !confirmed {
		return
	}
	for _, offset := range slices.DeleteFunc(slices.Concat(acks.Accept, acks.Reject), q.confirmed.has) {
		q.confirmed.add(offset)
		for _, meanwhile := range c.acquiring {
			meanwhile[queued{q, offset}] = true
		}
	}
	count := c.report.Shares
	count.Accepted += len(acks.Accept)
	count.Released += len(acks.Release)
	count.Rejected += len(acks.Reject)
	count.Renewed += len(acks.Renew)
}

// drained looks for records that other clients have seen, and that the group has passed over.
func (c *Checker) drained(op *pending) {
	q, p := c.queue(op), c.part(op.Topic, op.Partition)
	q.drained = true
	var left []int64
	if l := c.txns.logs[p.key]; l != nil {
		left = l.visible.sorted()
	}
	for offset, s := range p.slots {
		if s.client != nil {
			left = append(left, int64(offset))
		}
	}
	if left = slices.DeleteFunc(left, func(offset int64) bool { return offset < p.startCeil || q.handled.has(offset) }); len(left) > 0 {
		c.violate("not-delivered", op, op.T, left[0], "%d records were neither accepted nor dead-lettered, the first at offset %d", len(left), left[0])
	}
}

// undrained names the share groups' partitions whose end the history lacks.
func (c *Checker) undrained() (names []string) {
	for k, q := range c.queues {
		if !q.drained {
			names = append(names, fmt.Sprintf("%s/%d by %s", k.topic, k.partition, k.group))
		}
	}
	slices.Sort(names)
	return names
}

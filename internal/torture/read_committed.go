package torture

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// readCommitted is a fetch with read_committed, with its place in the history.
func (c *client) readCommitted(ctx context.Context, p partition, via history.Via, node int32, offset int64, bytes int32) (fetched, error) {
	l, err := c.leader(ctx, p)
	if err != nil {
		return fetched{}, err
	}
	if via != history.Follower {
		node = l.node
	}
	id := c.hist.Begin(history.Event{Op: history.ReadCommitted, Client: c.name, Topic: p.topic, Partition: p.index, Via: via, Node: node, Offset: offset})
	got, err := c.fetchIsolated(ctx, p, l, node, offset, bytes, true)
	if err != nil {
		c.forget(p)
		c.hist.End(id, history.Event{Is: history.Failed, Text: text(err)})
		return got, err
	}
	c.hist.End(id, history.Event{Is: history.OK, Runs: got.runs, Offset: got.next, Stable: got.stable, High: got.high, Out: got.out})
	return got, nil
}

// rereadSpan is how far before its position a committed reader begins to read again at most.
const rereadSpan = 5000

// committedReader follows all partitions of transactions, and reads earlier parts of them again,
// from leaders and from followers.
func (r *run) committedReader(ctx context.Context, name string, rnd *rand.Rand) error {
	c, err := r.client(name)
	if err != nil {
		return err
	}
	defer c.close()
	all := r.txnPartitions()
	starts, positions := make(map[partition]int64), make(map[partition]int64)
	for r.pace(ctx, rnd) {
		p := all[rnd.IntN(len(all))]
		via, node := history.Leader, int32(0)
		if l := c.leaders[p]; len(l.replicas) > 0 && rnd.IntN(3) == 0 {
			via, node = history.Follower, l.replicas[rnd.IntN(len(l.replicas))]
		}
		got, err := c.readCommitted(ctx, p, via, node, positions[p], 1<<20)
		if err == nil && !got.out {
			positions[p] = got.next
			back := rnd.Int64N(min(got.next-starts[p], rereadSpan>>rnd.IntN(8)) + 1)
			got, err = c.readCommitted(ctx, p, via, node, got.next-back, 256<<rnd.IntN(6))
		}
		if err == nil && got.out {
			if start, err := c.offset(ctx, p, earliest); err == nil {
				starts[p], positions[p] = start, max(positions[p], start)
			}
		}
	}
	return nil
}

var errUnstable = errors.New("a transaction is still open")

// finalCommitted reads a partition from its start until no transaction is open in it.
func (c *client) finalCommitted(ctx context.Context, p partition) error {
	next, last := int64(-1), error(nil)
	for delay := pause; ; {
		var got fetched
		var err error
		if next < 0 {
			got.next, err = c.offset(ctx, p, earliest)
			got.high = got.next + 1
		} else {
			got, err = c.readCommitted(ctx, p, history.Final, 0, next, 1<<20)
		}
		switch {
		case ctx.Err() != nil:
			return cmp.Or(last, ctx.Err())
		case err != nil:
			last = err
		case got.out:
			next = -1
		case got.next >= got.high:
			return nil
		case got.next > next:
			next, delay = got.next, pause
			continue
		case got.stable < got.high:
			last = errUnstable
		}
		wait(ctx, delay)
		delay = min(2*delay, time.Second)
	}
}

// finalTransactions reads the transactions' partitions, and then their group's offsets. The
// checker judges a transaction that stays open.
func (r *run) finalTransactions(ctx context.Context) error {
	p, err := r.transactor("final-transactions", true)
	if err != nil {
		return err
	}
	defer p.close()
	failed := func(of partition, what string, err error) {
		if err != nil && !errors.Is(err, errUnstable) && ctx.Err() == nil {
			id := r.hist.Begin(history.Event{Op: history.Recover, Topic: of.topic, Partition: of.index})
			r.hist.End(id, history.Event{Is: history.Failed, Text: what + " can't be read: " + text(err)})
		}
	}
	for _, of := range r.txnPartitions() {
		read, cancel := context.WithTimeout(ctx, r.Recovery+r.txnTimeout(false))
		err := p.finalCommitted(read, of)
		cancel()
		if failed(of, "the committed records", err); err != nil {
			return ctx.Err()
		}
	}
	for _, of := range r.txnPartitions()[:inputPartitions] {
		err := r.until(ctx, r.Recovery+r.txnTimeout(false), func() error {
			_, err := p.stableOffset(ctx, of, "")
			return err
		})
		if errors.Is(err, kerr.UnstableOffsetCommit) {
			_, err = p.stableOffset(ctx, of, history.Final)
		}
		if !errors.Is(err, kerr.UnstableOffsetCommit) {
			failed(of, "the group's stable offset", err)
		}
	}
	return ctx.Err()
}

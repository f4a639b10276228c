package partition

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/pkg/replication"
)

// A flight is a proposed entry whose result is pending.
type flight struct {
	future raft.ApplyFuture
	items  []item
	began  time.Time
	ticket replication.Ticket
}

// propose turns queued writes into entries until ctx ends.
func (g *group) propose(ctx context.Context, window *replication.Window, flights chan<- *flight) {
	for {
		for window.Await(ctx) == nil { // writes that arrive meanwhile share the next entry
			items := g.queue.take()
			if len(items) == 0 {
				break
			}
			if items = g.prepare(items); len(items) == 0 {
				g.queue.entryDone()
				continue
			}
			f := &flight{items: items, began: time.Now()}
			data := g.queue.gather(items)
			f.ticket = window.Enter(len(data))
			f.future = g.opened().Propose(data, g.machine.encode(items))
			flights <- f
			if wait := g.opened().Pace(len(data)); wait > 0 {
				select {
				case <-time.After(wait):
				case <-ctx.Done():
				}
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-g.queue.ready:
		}
	}
}

// prepare sets the items' commands, and drops batches that are already stored. It first proposes any
// change of segment size.
func (g *group) prepare(items []item) []item {
	var resized []item
	fresh := items[:0]
	for _, it := range items {
		p := it.p
		if left := p.appender.answerRepeats(it.batches); len(left) < len(it.batches) {
			it.batches, it.bytes = left, 0
			for i := range left {
				it.bytes += len(left[i].Batch)
			}
		}
		if len(it.batches) == 0 {
			continue
		}
		if size := usableSegmentBytes(p.appender.segmentBytes()); p.appender.proposedSize.Swap(size) != size {
			resized = append(resized, item{p: p, command: p.command(kindSegmentBytes, size)})
		}
		p.appender.stamp(it.batches)
		it.command = p.appender.commandFor(it.batches)
		fresh = append(fresh, it)
	}
	if len(resized) > 0 {
		g.opened().Propose(nil, g.machine.encode(resized)) // if it is lost, the maintainer proposes it again
	}
	return fresh
}

// complete waits for an entry and responds to its writes. It returns the responses that must wait for
// more replicas, and the result of Queue.linger.
func (g *group) complete(f *flight) (later []heldAnswer, linger time.Duration) {
	if err := f.future.Error(); err != nil {
		for _, it := range f.items {
			refuse(it.batches, proposeError(err))
		}
		return nil, 0
	}
	if g.shareBytes.Load() > 0 {
		g.confirmedAt.Store(new(f.began))
	}
	took := time.Since(f.began)
	g.opened().ObserveCommit(took)
	linger = g.queue.linger(took)
	g.commitsSlowly.Store(took > slowCommit)
	if g.cfg.Metrics != nil {
		g.cfg.Metrics.seconds.Observe(took.Seconds())
	}
	for i, it := range f.items {
		switch out := outcomeOf(f.future.Response(), i); {
		case out.err != nil:
			refuse(it.batches, out.err)
		case len(out.batches) != len(it.batches):
			refuse(it.batches, ErrStorage)
		default:
			it.p.appender.countCommitted(it.batches, out)
			later = it.p.appender.answer(it.batches, out, later)
		}
	}
	return later, linger
}

// outcomeOf extracts the outcome of item i from the state machine's response to an entry.
func outcomeOf(response any, i int) *outcome {
	switch r := response.(type) {
	case *outcome: // one outcome for the whole entry
		return r
	case []*outcome:
		return r[i]
	}
	return &outcome{err: ErrStorage}
}

// proposeError turns any error of raft into ErrNotLeader, so that the client looks up the leader and
// retries.
func proposeError(err error) error { return errors.Join(ErrNotLeader, err) }

package kafka

import (
	"context"
	"sync/atomic"
	"time"
)

// Requests get their memory in order, before they are read. Many that are announced and never sent
// would hold up all others, each until it is cut off. So when that queue is jammed, a request of
// ordinary size is read first, into memory that grows as its bytes arrive. Once it is complete, it
// waits only for other complete requests.

// maxBypass is the size of the largest request that leaves a jammed queue.
const maxBypass = 2 << 20

// bypass is the memory of the requests that have left the queue: at most half as much again.
type bypass struct {
	reading    atomic.Int64
	maxReading int64
	// produce is apart from other, because fetches and joins may wait for minutes.
	produce, other incoming
}

func newBypass(requestMemory int64) *bypass {
	each := max(requestMemory/8, 1)
	return &bypass{maxReading: 2 * each, produce: incoming{limit: each}, other: incoming{limit: each}}
}

// tryAcquire takes n bytes if that needs no wait. Otherwise it returns how long the first in the
// queue has waited.
func (b *incoming) tryAcquire(n int64) (ok bool, waited time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) > 0 {
		return false, time.Since(b.waiting[0].since)
	}
	if b.used+n > b.limit {
		return false, 0
	}
	b.used += n
	b.peak = max(b.peak, b.used)
	return true, 0
}

// lease waits for memory for a request, which is not counted when it is small and the only one
// that is unanswered.
func (c *conn) lease(ctx context.Context, r *frameReader, a *api, size int) (*lease, error) {
	if size <= freeRequest && c.queue.unanswered() == 1 || c.login.caller.Load() == nil { // admit has bounded the latter
		return nil, nil
	}
	from, by := c.srv.requests, c.srv.bypass
	ok, waited := from.tryAcquire(int64(size))
	if ok {
		return newLease(from, int64(size)), nil
	}
	if size > maxBypass {
		return c.leaseFrom(ctx, from, size)
	}
	patient, cancel := context.WithTimeout(ctx, c.srv.opts.Limits.ContendedTimeout/5-waited)
	defer cancel()
	if l, err := c.leaseFrom(patient, from, size); err == nil {
		return l, nil
	}
	defer func() { by.reading.Add(-int64(len(r.ahead))) }()
	switch complete, err := r.readAhead(size); {
	case err != nil:
		return nil, err
	case complete && a.keepsFrame:
		from = &by.produce
	case complete:
		from = &by.other
	}
	return c.leaseFrom(ctx, from, size)
}

func (c *conn) leaseFrom(ctx context.Context, b *incoming, size int) (*lease, error) {
	n, ok := b.acquire(ctx, c.stop, size)
	if !ok {
		return nil, errStopped
	}
	return newLease(b, n), nil
}

// readAhead reads a frame, with its length, into r.ahead as far as the bypass has room. It counts
// len(r.ahead) in bypass.reading.
func (r *frameReader) readAhead(size int) (complete bool, err error) {
	by := r.conn.srv.bypass
	for have := 0; have < 4+size; have = len(r.ahead) {
		step := min(4+size-have, max(have, 256))
		if by.reading.Add(int64(step)) > by.maxReading {
			by.reading.Add(-int64(step))
			return false, nil
		}
		r.ahead = append(make([]byte, 0, have+step), r.ahead...)[:have+step]
		if _, err := r.piece(r.ahead[have:]); err != nil {
			return false, err
		}
	}
	return true, nil
}

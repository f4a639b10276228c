package quota

import (
	"container/list"
	"time"
)

// Many connections can share a quota. Each is told to come back at a time of its own, so that they take
// turns. A client that reconnects has been told nothing. Its request passes while the debt is within
// Credit, and beyond that waits in a line, or reconnecting would lift the quota.

// Credit is the debt up to which a request passes at once.
const Credit = 15 * time.Second

// nearby is how far ahead a place in the line is estimated.
const nearby = 2 * time.Second

// A Place is a request's place in the line of an account. The zero value is not in a line.
type Place struct {
	limiter *Limiter
	bucket  *bucket
	element *list.Element
	amount  float64
}

// Ask charges an amount and returns 0 if the debt, with the requests ahead in the line, is within credit.
// Otherwise it takes or keeps a place, and returns a lower bound for the wait. The caller then asks again,
// or calls Leave.
func (a Account) Ask(p *Place, amount float64, credit time.Duration) time.Duration {
	if a.Rate == 0 {
		p.Leave()
		return 0
	}
	a.limiter.mu.Lock()
	defer a.limiter.mu.Unlock()
	b := a.refillLocked()
	if p.bucket != b { // the quotas have changed
		p.leaveLocked()
	}
	wait := a.duration(-b.tokens) - credit
	for e := b.line.Front(); e != nil && e != p.element && wait < nearby; e = e.Next() {
		wait += a.duration(e.Value.(*Place).amount)
	}
	if wait <= 0 {
		p.leaveLocked()
		a.chargeLocked(b, amount)
		return 0
	}
	if p.bucket == nil {
		*p = Place{limiter: a.limiter, bucket: b, element: b.line.PushBack(p), amount: amount}
		b.waiting += amount
	}
	return wait
}

// Leave gives the place up.
func (p *Place) Leave() {
	if p.bucket == nil {
		return
	}
	p.limiter.mu.Lock()
	defer p.limiter.mu.Unlock()
	p.leaveLocked()
}

func (p *Place) leaveLocked() {
	if p.bucket != nil {
		p.bucket.line.Remove(p.element)
		p.bucket.waiting -= p.amount
		p.bucket = nil
	}
}

// NextTurn returns how long a connection has to wait after a request, which has been charged, and books
// that time for another request of the same amount. It returns 0 without debt.
func (a Account) NextTurn(amount float64) time.Duration {
	if a.Rate == 0 {
		return 0
	}
	a.limiter.mu.Lock()
	defer a.limiter.mu.Unlock()
	b := a.refillLocked()
	wait := a.backlogLocked(b)
	if wait > 0 {
		b.booked = b.at.Add(wait + a.duration(amount))
	}
	return wait
}

// Backlog returns what NextTurn would, and books nothing.
func (a Account) Backlog() time.Duration {
	if a.Rate == 0 {
		return 0
	}
	a.limiter.mu.Lock()
	defer a.limiter.mu.Unlock()
	return a.backlogLocked(a.refillLocked())
}

func (a Account) backlogLocked(b *bucket) time.Duration {
	if b.tokens >= 0 {
		return 0
	}
	return min(max(a.duration(b.waiting-b.tokens), b.booked.Sub(b.at)), maxDelay)
}

// Usual returns the last amount that was charged.
func (a Account) Usual() float64 {
	if a.Rate == 0 {
		return 0
	}
	a.limiter.mu.Lock()
	defer a.limiter.mu.Unlock()
	return a.refillLocked().last
}

package fair

import (
	"context"
	"slices"
	"time"
)

// A waiter is a place in a pool's line.
type waiter struct {
	hold    *Hold
	n       int64
	first   time.Time // orders the line
	since   time.Time
	granted chan struct{}
}

// Wait takes n more, and waits for that until ctx ends. After an error the hold has what it had before.
func (h *Hold) Wait(ctx context.Context, n int64) error { return h.WaitAgain(ctx, n, time.Now()) }

// WaitAgain is Wait for a client that has first asked at an earlier time, and keeps that place in the line.
func (h *Hold) WaitAgain(ctx context.Context, n int64, first time.Time) error {
	p := h.pool
	w := p.enter(h, n, first)
	if w == nil {
		return nil
	}
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !h.waiting { // granted at the same moment
		return nil
	}
	p.leaveLocked(w)
	p.serveLocked() // those behind it may fit
	return ctx.Err()
}

// enter returns a place in the line, or nil if it has taken n at once.
func (p *Pool) enter(h *Hold, n int64, first time.Time) *waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tryLocked(h, n) {
		return nil
	}
	w := &waiter{hold: h, n: n, first: first, since: time.Now(), granted: make(chan struct{})}
	h.waiting = true
	at := len(p.line)
	for at > 0 && p.line[at-1].first.After(first) {
		at--
	}
	p.line = slices.Insert(p.line, at, w)
	p.stats.Waits++
	if len(p.line) == 1 {
		p.reclaimLaterLocked()
	}
	p.serveLocked()
	return w
}

func (p *Pool) leaveLocked(w *waiter) {
	at := slices.Index(p.line, w)
	p.line = slices.Delete(p.line, at, at+1)
	w.hold.waiting = false
	waited := time.Since(w.since)
	w.hold.client.Waited.Add(int64(waited))
	p.stats.Waited += waited
	if len(p.line) == 0 {
		p.reclaimer.Stop()
	}
}

// firstLocked returns the waiter whose turn it is. The line is not empty.
func (p *Pool) firstLocked() *waiter {
	first := p.line[0]
	least := first.hold.client.weight(p)
	for _, w := range p.line[1:] {
		if weight := w.hold.client.weight(p); weight < least {
			first, least = w, weight
		}
	}
	return first
}

// serveLocked grants what can be granted. A first waiter that does not fit holds up the others, or large
// requests would never get through. They can still use the reserve.
func (p *Pool) serveLocked() {
	for len(p.line) > 0 {
		first := p.firstLocked()
		if p.missingLocked(first.hold, first.n) > 0 && !p.deadlockedLocked() {
			break
		}
		p.grantLocked(first, mainPart)
		p.moved = time.Now()
	}
	for i := 0; i < len(p.line); {
		w := p.line[i]
		if to, ok := p.besideLocked(w.hold, w.n); ok {
			p.grantLocked(w, to)
		} else {
			i++
		}
	}
}

// deadlockedLocked reports whether only waiters hold anything of the size, so that nothing will be given back.
func (p *Pool) deadlockedLocked() bool {
	held := int64(0)
	for _, w := range p.line {
		held += w.hold.parts[mainPart]
	}
	return held == p.main.Load()
}

func (p *Pool) grantLocked(w *waiter, to part) {
	p.addLocked(w.hold, to, w.n)
	p.leaveLocked(w)
	close(w.granted)
}

package fair

import "time"

// A Hold is what one request or connection has of a pool. Its methods are safe for concurrent use, but
// only one Wait may run at a time. It must not be copied once it has been used.
type Hold struct {
	pool   *Pool
	holder Holder

	// The rest is under pool.mu.
	client   *Client
	parts    [parts]int64
	total    int64
	position int       // in pool.holds, unless total is 0
	waiting  bool      // in the line
	asked    time.Time // to give way
}

// Hold returns an empty hold. With a nil holder it never gives way.
func (p *Pool) Hold(c *Client, holder Holder) Hold {
	return Hold{pool: p, client: c, holder: holder}
}

// Try takes n more if that needs no wait.
func (h *Hold) Try(n int64) bool {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tryLocked(h, n)
}

func (p *Pool) tryLocked(h *Hold, n int64) bool {
	if n <= 0 {
		return true
	}
	if p.missingLocked(h, n) <= 0 && (len(p.line) == 0 || h.client.weight(p) < p.firstLocked().hold.client.weight(p)) {
		p.addLocked(h, mainPart, n)
		return true
	}
	to, ok := p.besideLocked(h, n)
	if ok {
		p.addLocked(h, to, n)
	}
	return ok
}

// missingLocked returns how much others must give back before n more fit. A hold that needs nearly all of the
// pool, or more, lets the others keep an eighth.
func (p *Pool) missingLocked(h *Hold, n int64) int64 {
	own := h.parts[mainPart]
	others := p.main.Load() - own
	return others - max(p.Size()-own-n, p.Size()/8)
}

// Force counts n more, whether there is room or not. It is for memory that is allocated already.
func (h *Hold) Force(n int64) {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(h, mainPart, n)
}

// Resize gives back what exceeds n, or counts what is missing as Force does.
func (h *Hold) Resize(n int64) {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if n >= h.total {
		p.addLocked(h, mainPart, n-h.total)
		return
	}
	for from := range parts {
		p.addLocked(h, from, -min(h.parts[from], h.total-n))
	}
	p.serveLocked()
}

// Release gives everything back. The hold may be used again.
func (h *Hold) Release() { h.Resize(0) }

// Held returns how much the hold has.
func (h *Hold) Held() int64 {
	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()
	return h.total
}

// Transfer counts the hold for another client.
func (h *Hold) Transfer(to *Client) {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	h.client.add(p, -h.total)
	h.client = to
	h.client.add(p, h.total)
}

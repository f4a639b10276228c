package fair

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// reserveShare is the divisor that makes the reserve of a pool's size.
const reserveShare = 4

// A Pool is one bounded resource. It is safe for concurrent use.
type Pool struct {
	*Resource
	size     atomic.Int64
	reserve  int64
	index    int       // in tallies
	creators *Creators // of a stored resource, which has no holds

	main atomic.Int64 // what is held of the size; written under mu

	mu        sync.Mutex
	reserved  int64     // what is held of the reserve
	large     *Hold     // that is in addition to both
	holds     []*Hold   // that are not empty
	line      []*waiter // in order of arrival
	moved     time.Time // when the line last did
	reclaimer *time.Timer
	stats     Stats
}

// Stats describe a pool. Used includes the reserve, so it can exceed Size.
type Stats struct {
	Size, Used, Peak int64
	Waiting          int
	// These count up from the start.
	Waits, Evictions, Refusals int64
	Waited                     time.Duration
}

func newPool(r *Resource, size int64, index int) *Pool {
	p := &Pool{Resource: r, index: index}
	p.size.Store(size)
	if !r.NoReserve {
		p.reserve = max(size/reserveShare, 2)
	}
	return p
}

// Size returns what one owner can have.
func (p *Pool) Size() int64 { return p.size.Load() }

// Free returns what is left of the size. It takes no lock.
func (p *Pool) Free() int64 { return max(p.Size()-p.main.Load(), 0) }

// Stats returns the pool's figures.
func (p *Pool) Stats() Stats {
	if p.creators != nil {
		return p.creators.stats()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	stats := p.stats
	stats.Size = p.Size()
	stats.Waiting = len(p.line)
	return stats
}

// Largest returns the largest owner and what it holds, which is 0 if the pool is empty. For a client
// id on many addresses, or an address with many client ids, the other field is empty.
func (p *Pool) Largest() (owner Identity, held int64) {
	if p.creators != nil {
		return p.creators.Largest()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.holds) == 0 {
		return Identity{}, 0
	}
	largest := p.largestLocked()
	owned, crowd := largest.owned(p), largest.crowd(p)
	switch {
	case 2*owned >= crowd:
		return largest.Owner(), owned
	case largest.name.of[p.index].Load() == crowd:
		return Identity{ClientID: largest.ClientID}, crowd
	}
	return Identity{Host: largest.Host}, crowd
}

// largestLocked returns the client that holds most, and among equals the one whose id has most waiters.
func (p *Pool) largestLocked() *Client {
	waiters := make(map[string]int)
	for _, w := range p.line {
		waiters[w.hold.client.ClientID]++
	}
	return slices.MaxFunc(p.holds, func(a, b *Hold) int {
		byWeight := cmp.Compare(a.client.weight(p), b.client.weight(p))
		if byWeight != 0 {
			return byWeight
		}
		return cmp.Compare(waiters[a.client.ClientID], waiters[b.client.ClientID])
	}).client
}

// Exhausted reports whether the size is used up, and a client's owner holds too much for the reserve.
func (p *Pool) Exhausted(c *Client) bool { return p.Free() == 0 && c.owned(p) > p.reserve/2 }

// A part is where in a pool an amount is counted. They are given back in this order.
type part int

const (
	largePart part = iota
	reservePart
	mainPart
	parts
)

// besideLocked returns the part that has room for n more without a turn in the line.
func (p *Pool) besideLocked(h *Hold, n int64) (part, bool) {
	if p.reserve == 0 {
		return 0, false
	}
	// An owner leaves as much as it holds, and some for smaller requests. Half of the reserve is only for
	// those who have little in common with a large owner.
	left := p.reserve - p.reserved - n - n/4
	owned := h.client.owned(p)
	if owned <= left-p.reserve/2 || h.client.crowd(p) <= left {
		return reservePart, true
	}
	isLarge := p.Unit == Bytes && n > p.reserve/4 && n <= p.Size()
	return largePart, isLarge && p.large == nil && owned == h.total
}

// addLocked changes what a hold has of a part.
func (p *Pool) addLocked(h *Hold, to part, n int64) {
	if n == 0 {
		return
	}
	if h.total == 0 {
		h.position = len(p.holds)
		p.holds = append(p.holds, h)
	}
	h.parts[to] += n
	h.total += n
	h.client.add(p, n)
	p.stats.Used += n
	p.stats.Peak = max(p.stats.Peak, p.stats.Used)
	switch {
	case to == mainPart:
		p.main.Add(n)
	case to == reservePart:
		p.reserved += n
	case h.parts[largePart] > 0:
		p.large = h
	default:
		p.large = nil
	}
	if h.total == 0 {
		p.unlistLocked(h)
	}
}

func (p *Pool) unlistLocked(h *Hold) {
	end := len(p.holds) - 1
	last := p.holds[end]
	last.position = h.position
	p.holds[h.position] = last
	p.holds[end] = nil
	p.holds = p.holds[:end]
	h.asked = time.Time{}
}

package fair

import (
	"slices"
	"time"
)

// Claim makes the hold have total, without waiting and within the pool's size. It is for what clients keep between
// requests, in a pool without a reserve. If there is no room, it takes the holds of those who have to give way,
// and calls their GiveWay before it returns. If even that is not enough, it counts a refusal and changes nothing.
func (h *Hold) Claim(total int64) bool {
	p := h.pool
	p.mu.Lock()
	n := total - h.total
	var losers []*Hold
	ok := true
	// A pool that has shrunk below its use only has to keep from growing.
	if missing := min(n, p.main.Load()+n-p.Size()); missing > 0 {
		losers, ok = p.vacateLocked(h, n, missing)
	}
	if ok {
		p.addLocked(h, mainPart, n)
	} else {
		p.stats.Refusals++
	}
	p.mu.Unlock()
	for _, loser := range losers {
		loser.holder.GiveWay(&DisplacedError{p.Resource})
	}
	return ok
}

// vacateLocked empties holds until missing is free, or else empties none. An owner gives way only while it is
// still the larger one, so that two owners do not take turns.
func (p *Pool) vacateLocked(needy *Hold, n, missing int64) (losers []*Hold, ok bool) {
	now := time.Now()
	var taken []int64
	for missing > 0 {
		all := p.candidatesLocked(needy, n, now)
		if len(all) == 0 {
			for i, loser := range losers {
				p.addLocked(loser, mainPart, taken[i])
			}
			return nil, false
		}
		loser := slices.MinFunc(all, candidate.compare).hold
		losers = append(losers, loser)
		taken = append(taken, loser.total)
		missing -= loser.total
		p.addLocked(loser, mainPart, -loser.total)
	}
	p.stats.Evictions += int64(len(losers))
	return losers, true
}

// SetSize changes the size of a pool whose holds only use Claim. They keep what they have.
func (p *Pool) SetSize(size int64) { p.size.Store(size) }

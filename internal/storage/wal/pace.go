package wal

import (
	"runtime"
	"time"
)

// pace tells whether it is worth waiting for more before a write. What one
// request of a client brings to many groups comes from their goroutines one by
// one, spread over some milliseconds: taken as it comes it makes several syncs
// where one does. A few groups lose more by sleeping than they save.
type pace struct {
	window uint64 // number of the current one
	until  time.Time
	seen   int           // groups in this window
	active int           // groups in the one before
	took   time.Duration // a write and its sync, of late
	small  time.Duration // see Log.SmallWriteTime
}

const (
	minGather    = time.Millisecond
	maxGather    = 8 * time.Millisecond
	paceWindow   = 20 * time.Millisecond
	paceFrom     = 32 // groups that are active
	paceEnoughOf = 2  // of the active groups one in so many has come: no need to wait

	// What a write sets off, here or on a peer, arrives a moment after it. Where writes take
	// slowWrite or more, or even small ones take slowSync, the next one waits for that, which would
	// otherwise take twice as long.
	slowWrite     = 100 * time.Millisecond
	slowSync      = 10 * time.Millisecond
	slowShare     = 20
	maxSlowGather = 30 * time.Millisecond
)

// worth says whether more than the n requests that wait are to be expected.
func (p *pace) worth(n int) bool { return n < p.active/paceEnoughOf || p.slow() }

func (p *pace) slow() bool { return p.took >= slowWrite || p.small >= slowSync }

// gather is how long to wait for them. A disk that is busy makes everybody wait anyway:
// with many groups as long again as a write takes costs little and saves it work. With
// few it is 0.
func (p *pace) gather() time.Duration {
	switch {
	case p.active >= paceFrom && p.took < slowWrite:
		return min(max(p.took, minGather), maxGather)
	case p.slow():
		return min(p.took/slowShare, maxSlowGather)
	}
	return 0
}

// wait lets more requests come: at least from the goroutines that are ready to run.
func (p *pace) wait() {
	if d := p.gather(); d > 0 {
		time.Sleep(d)
		return
	}
	runtime.Gosched()
}

// wrote notes how long a write and its sync took.
func (p *pace) wrote(d time.Duration) { p.took += (d - p.took) / 4 }

// note counts the groups of requests that are about to be written.
func (p *pace) note(reqs []*request, now time.Time) {
	if now.After(p.until) {
		p.active = p.seen
		if now.Sub(p.until) > paceWindow+2*p.took {
			p.active = 0 // it was idle
		}
		p.window++
		p.seen, p.until = 0, now.Add(paceWindow)
	}
	for _, r := range reqs {
		if r.group != nil && r.group.paced != p.window {
			r.group.paced = p.window
			p.seen++
		}
	}
}

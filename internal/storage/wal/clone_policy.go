package wal

import "time"

const (
	// largeFactor times the file system's smallest clone is the size from which cloning pays on any device.
	largeFactor = 4
	// slowFiles is how many files in a row must fill more slowly before medium parts are written twice again.
	slowFiles = 3
	// pauseFiles is for how many files medium parts are left alone after cloning them has lowered the rate.
	pauseFiles = 64
)

// fileUsage describes how a file of the log was filled.
type fileUsage struct {
	bytes   int64
	large   int64 // of entries that are worth cloning on any device
	medium  int64 // of the other entries that can be cloned
	elapsed time.Duration
	writing time.Duration // without the fsyncs, whose time does not go with the bytes
}

// clonePolicy decides for each file of the log, from the one before it, which parts of entries are cloned.
type clonePolicy struct {
	// twiceRate is the rate in bytes per second at which the device was busy without clones of medium
	// parts. They are cloned while it is not 0.
	twiceRate float64
	slow      int // files in a row that were filled well below twiceRate
	pause     int // files until medium parts are considered again
}

// next returns the size from which parts are cloned, or 0. A shared file has to be replaced, and commits to a new
// one are slower. So nothing is cloned unless most of a file can be.
func (p *clonePolicy) next(u fileUsage, smallest int64) int64 {
	p.judgeBandwidth(u)
	switch {
	case p.twiceRate > 0 && u.large+u.medium > u.bytes/2:
		return smallest
	case u.large > u.bytes/2:
		return smallest * largeFactor
	}
	return 0
}

// judgeBandwidth decides whether the device's bandwidth is the limit. Cloning relieves the device, so it
// remains the limit for as long as the rate stays near the one that kept the device busy.
func (p *clonePolicy) judgeBandwidth(u fileUsage) {
	rate := float64(u.bytes) / max(u.elapsed, 1).Seconds()
	busy := u.writing > u.elapsed/2
	switch {
	case p.pause > 0:
		p.pause--
	case p.twiceRate == 0:
		if busy && u.large+u.medium > u.bytes/2 {
			p.twiceRate = rate
		}
	case rate >= p.twiceRate*0.9:
		p.slow = 0
	case p.slow+1 < slowFiles:
		p.slow++
	case busy: // its operations are the limit, and clones need more of them
		*p = clonePolicy{pause: pauseFiles}
	default:
		*p = clonePolicy{}
	}
}

// noteUsage counts the batch, whose write took so long.
func (c *committer) noteUsage(writing time.Duration) {
	smallest := c.log.cloning.smallest.Load()
	if smallest == 0 {
		return
	}
	c.usage.bytes += c.bytes
	c.usage.writing += writing
	for _, r := range c.batch {
		for _, p := range r.parts {
			if largest := int64(p.placement.Largest); largest >= smallest*largeFactor {
				c.usage.large += int64(len(p.data))
			} else if largest >= smallest {
				c.usage.medium += int64(len(p.data))
			}
		}
	}
}

// decideCloning is called when the committer begins a file.
func (c *committer) decideCloning() {
	now := time.Now()
	c.usage.elapsed = now.Sub(c.fileBegan)
	c.log.cloning.least.Store(c.policy.next(c.usage, c.log.cloning.smallest.Load()))
	c.usage = fileUsage{}
	c.fileBegan = now
}

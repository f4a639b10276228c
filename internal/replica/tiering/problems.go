package tiering

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
)

// Operation is what a partition does with the store.
type Operation string

// The values of Operation.
const (
	Uploading Operation = "upload"
	Reading   Operation = "read"
	Deleting  Operation = "delete"
	Evicting  Operation = "evict"
)

// A Problem is an operation that keeps failing for a partition.
type Problem struct {
	Partition partition.Identity
	Operation Operation
	Err       error
	Lost      bool // an object is missing or corrupt; otherwise the store may be unavailable
	Since     time.Time

	offset int64     // of a read
	seen   time.Time // the last failure
}

// Object returns the name of the object that the last failure was about, or "".
func (p Problem) Object() string {
	e, _ := errors.AsType[objectError](p.Err)
	return e.object
}

const (
	// A failed read is reported for this long after its reader has given up.
	outageLife, lossLife = time.Minute, time.Hour
	// logInterval limits the warnings of an outage, which hits all partitions.
	logInterval = 10 * time.Second
)

type problemKey struct {
	tier partition.Tier
	op   Operation
}

type problems struct {
	logger *slog.Logger

	mu       sync.Mutex
	all      map[problemKey]Problem
	loggedAt time.Time
}

// Problems returns the node's current problems, oldest first.
func (s *Service) Problems() []Problem {
	s.problems.sweep()
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.problems.all), func(a, b Problem) int { return a.Since.Compare(b.Since) })
}

// note records the result of an operation.
func (p *problems) note(t partition.Tier, op Operation, offset int64, err error) {
	key, id, now := problemKey{t, op}, t.Identity(), time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		delete(p.all, key)
		return
	}
	if p.all == nil {
		p.all = make(map[problemKey]Problem)
	}
	p.all[key] = Problem{id, op, err, isLost(err) && op != Uploading, cmp.Or(p.all[key].Since, now), offset, now}
	if now.Sub(p.loggedAt) >= logInterval {
		p.loggedAt = now
		p.logger.Warn("a request to tiered storage failed", "operation", op, "topic", id.Topic, "partition", id.Index, "problems", len(p.all), "err", err)
	}
}

// served records that the offsets in [first, next) were downloaded.
func (p *problems) served(t partition.Tier, first, next int64) {
	key := problemKey{t, Reading}
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.all[key]; !known.Lost || first <= known.offset && known.offset < next {
		delete(p.all, key)
	}
}

// sweep drops the problems that no longer apply, and returns the number before.
func (p *problems) sweep() int {
	p.mu.Lock()
	all := maps.Clone(p.all)
	p.mu.Unlock()
	for key, known := range all {
		over := !key.tier.Leading()
		if idle := time.Since(known.seen); key.op == Reading {
			over = idle > lossLife || !known.Lost && idle > outageLife || key.tier.Closed() || known.offset < key.tier.State().Start
		}
		if over {
			p.note(key.tier, key.op, 0, nil)
		}
	}
	return len(all)
}

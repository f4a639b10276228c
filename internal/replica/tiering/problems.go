package tiering

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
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

	tier   partition.Tier
	offset int64     // of a read
	seen   time.Time // the last failure
}

func (p Problem) Error() string { return p.Err.Error() }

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

var kinds = map[Operation]*jobs.Kind{Uploading: jobs.StoreUpload, Reading: jobs.StoreRead, Deleting: jobs.StoreDelete, Evicting: jobs.StoreEvict}

// problems keeps a Problem on the board for each partition and operation that fails.
type problems struct {
	self     int32
	board    *jobs.Board
	logger   *slog.Logger
	loggedAt atomic.Int64 // Unix ns

	// mu keeps served from clearing a failure that is reported after it has looked.
	mu sync.Mutex
}

// Problems returns the node's current problems, oldest first.
func (s *Service) Problems() []Problem { return s.problems.all() }

func (p *problems) all() (all []Problem) {
	for _, f := range p.board.Failures(jobs.StoreUpload, jobs.StoreRead, jobs.StoreDelete, jobs.StoreEvict) {
		if known, ours := f.Err.(Problem); ours {
			known.Since = f.Since
			all = append(all, known)
		}
	}
	return all
}

// note records the result of an operation.
func (p *problems) note(t partition.Tier, op Operation, offset int64, err error) {
	if err == nil {
		kinds[op].Note(p.board, t, nil)
		return
	}
	id, now := t.Identity(), time.Now()
	known := Problem{Partition: id, Operation: op, Err: err, Lost: isLost(err) && op != Uploading, tier: t, offset: offset, seen: now}
	f := jobs.Failure{Err: known, Subjects: jobs.Partition(id.Topic, id.Index), While: known.applies}
	if known.Lost && op != Evicting { // a failed eviction leaves the records on the nodes
		f.As = jobs.StoreLost
	} else if errors.Is(err, ErrOtherCopy) {
		f.As = jobs.StoreApart
	}
	f.Nodes = []int32{p.self}
	p.mu.Lock()
	kinds[op].Report(p.board, t, f)
	p.mu.Unlock()
	if last := p.loggedAt.Load(); now.Sub(time.Unix(0, last)).Abs() >= logInterval && p.loggedAt.CompareAndSwap(last, now.UnixNano()) {
		p.logger.Warn("a request to tiered storage failed", "operation", op, "topic", id.Topic, "partition", id.Index, "err", err)
	}
}

// served records that the offsets in [first, next) were downloaded.
func (p *problems) served(t partition.Tier, first, next int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known, _ := jobs.StoreRead.Last(p.board, t).Err.(Problem); !known.Lost || first <= known.offset && known.offset < next {
		p.note(t, Reading, 0, nil)
	}
}

func (p Problem) applies() bool {
	if idle := time.Since(p.seen); p.Operation == Reading {
		return idle <= lossLife && (p.Lost || idle <= outageLife) && !p.tier.Closed() && p.offset >= p.tier.State().Start
	}
	return p.tier.Leading()
}

package partition

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Read returns whole batches below the high watermark, starting with the one that holds offset: up to
// maxBytes, and at least one if minOne. The data is empty if offset is the high watermark or no batch
// fits. The caller must release it.
func (p *Partition) Read(offset int64, maxBytes int, minOne bool) (seglog.Data, Offsets, error) {
	got, err := p.Fetch(Fetch{Offset: offset, MaxBytes: maxBytes, MinOne: minOne})
	return got.Data, got.Offsets, err
}

// Fetch is the general form of Read.
type Fetch struct {
	Offset   int64
	MaxBytes int
	MinOne   bool
	// Room, if set, is asked before MinOne loads a batch that is larger than MaxBytes. If it says no, there is no data.
	Room func(size int) bool
	// Committed stops at the last stable offset, and lists the aborted transactions.
	Committed bool
	// Follower allows a read from a follower. An offset above its high watermark yields ErrNotAvailable.
	// While a reader waits, the follower requests prompt commit notifications from the leader.
	Follower bool
}

// Fetched is the result of a Fetch. Offsets is valid also with an error.
type Fetched struct {
	Data    seglog.Data
	Offsets Offsets
	Aborted []record.Aborted // the aborted transactions that overlap Data, in the order of their markers
	// Pending says that Data is empty because it is being downloaded. A Watch of Offsets tells when to try again.
	Pending bool
}

// Fetch reads batches. It never waits for tiered storage.
func (p *Partition) Fetch(f Fetch) (got Fetched, err error) {
	p.mu.Lock()
	log, o, index, serves := p.log, p.offsets, p.aborted, p.leading
	start, localStart, life := p.tiers.Start, p.tiers.Local, p.life.Load()
	if f.Follower {
		serves = !p.status.Leading && p.status.Leader != 0 && p.readableLocked()
	}
	p.mu.Unlock()
	got.Offsets = o
	limit := o.HighWatermark
	if f.Committed {
		limit = o.LastStable
	}
	if serves && f.Follower && f.Offset >= limit {
		p.Group().FollowCommits()
	}
	switch {
	case !serves:
		return got, ErrNotLeader
	case f.Offset > o.HighWatermark && f.Follower:
		return got, ErrNotAvailable
	case f.Offset < start || f.Offset > o.HighWatermark:
		return got, ErrOutOfRange
	case f.Offset >= limit || f.MaxBytes <= 0 && !f.MinOne:
		return got, nil
	case f.Offset < localStart:
		got, err = p.cfg.Remote.Fetch(p.Tier(), f)
		got.Offsets = o
	case f.Committed && index.Last() >= f.Offset:
		got.Data, got.Aborted, err = p.readWithAborted(log, index, f, limit)
	default:
		got.Data, err = f.read(log, limit)
	}
	if log.Life() != life { // the leader epoch has ended meanwhile, and the log was emptied
		got.Data.Release()
		return Fetched{Offsets: o}, ErrNotLeader
	}
	if !errors.Is(err, seglog.ErrOutOfRange) {
		return got, err
	}
	switch now := p.Tier().State(); {
	case f.Offset < now.Start:
		return got, ErrOutOfRange // the log start rose meanwhile
	case f.Offset < now.Local:
		return p.Fetch(f) // the segment was evicted meanwhile
	case f.Follower:
		return got, ErrNotLeader // a full disk has removed the segment early
	}
	return got, fmt.Errorf("%w: the segment of offset %d was removed before a recovery", ErrStorage, f.Offset)
}

// read reads from the local log, below limit.
func (f Fetch) read(log *seglog.Log, limit int64) (seglog.Data, error) {
	if f.MinOne && f.Room != nil {
		data, err := log.Read(f.Offset, f.MaxBytes, false, limit)
		if err != nil || data.Unfit() == 0 || !f.TakesLarge(data.Unfit()) {
			return data, err
		}
	}
	return log.Read(f.Offset, f.MaxBytes, f.MinOne, limit)
}

// TakesLarge reports whether a first batch is read although its size exceeds MaxBytes.
func (f Fetch) TakesLarge(size int) bool { return f.MinOne && (f.Room == nil || f.Room(size)) }

// readWithAborted reads batches with their aborted transactions. It retries if a compaction ends
// meanwhile, because the list omits compacted transactions and must match the batches.
func (p *Partition) readWithAborted(log *seglog.Log, index txnstate.AbortIndex, f Fetch, limit int64) (seglog.Data, []record.Aborted, error) {
	for {
		before := log.Compacted().Seq
		data, err := f.read(log, limit)
		if err != nil || data.Len() == 0 {
			return data, nil, err
		}
		aborted, err := p.abortReader.between(log, index, f.Offset, data.Next())
		current := log.Compacted().Seq == before
		if current && err == nil {
			return data, aborted, nil
		}
		if data.Release(); current {
			return seglog.Data{}, nil, err
		}
	}
}

// Offsets returns the partition's offsets. Clients may see them only if leading is true.
func (p *Partition) Offsets() (o Offsets, leading bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.offsets, p.leading
}

// Closed reports whether the partition has stopped serving for good.
func (p *Partition) Closed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// EpochAt returns the leader epoch of an offset, or -1 if it is unknown.
func (p *Partition) EpochAt(offset int64) int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.history.at(offset)
}

// EpochEnd implements OffsetForLeaderEpoch; see epochs.end.
func (p *Partition) EpochEnd(epoch int32) (found int32, end int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.leading {
		return -1, -1, ErrNotLeader
	}
	found, end = p.history.end(epoch, p.offsets.Epoch, p.offsets.HighWatermark)
	return found, end, nil
}

// Restoring reports whether the partition takes no records because it is being filled from a backup.
func (p *Partition) Restoring() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.restoring
}

// VerifyTerm returns nil once a majority confirms that this replica has led in term since before the
// call. State that was read before the call was then up to date.
func (p *Partition) VerifyTerm(term uint64) error { return p.Group().VerifyTerm(term) }

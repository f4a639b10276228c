package partition

import (
	"context"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Searches look at the local log first, and at the store second, so that they cannot miss a segment
// that is evicted meanwhile. They wait for the store only if it may have the result.

// OffsetForTimestamp returns the first record whose timestamp is at least ts
// (ms), and its leader epoch; ok is false if there is none.
func (p *Partition) OffsetForTimestamp(ctx context.Context, ts int64) (offset, timestamp int64, epoch int32, ok bool, err error) {
	log, hw, history, err := p.reading()
	if err != nil {
		return 0, 0, 0, false, err
	}
	offset, timestamp, ok, err = log.OffsetForTimestamp(ts)
	if ts = max(ts, 0); err == nil && p.evictedReaches(ts) {
		var at, found int64
		if at, found, err = p.cfg.Remote.FindTimestamp(ctx, p.Tier(), ts); at >= 0 {
			offset, timestamp, ok = at, found, true
		}
	}
	if err != nil || !ok || offset >= hw {
		return 0, 0, 0, false, err
	}
	return offset, timestamp, history.at(offset), true, nil
}

// MaxTimestamp returns the first record with the greatest timestamp (ms).
func (p *Partition) MaxTimestamp(ctx context.Context) (offset, timestamp int64, epoch int32, ok bool, err error) {
	log, hw, history, err := p.reading()
	if err != nil {
		return 0, 0, 0, false, err
	}
	offset, timestamp, ok, err = log.MaxTimestamp()
	if err == nil && ok && offset >= hw { // a running ApplyBatch has appended the record, but not published it
		p.applyMu.Lock()
		_, hw, history, err = p.reading()
		p.applyMu.Unlock()
	}
	if err == nil && p.evictedReaches(timestamp) {
		start := p.Tier().State().Start
		if timestamp, err = p.cfg.Remote.MaxTimestamp(ctx, p.Tier(), timestamp); err == nil {
			offset, timestamp, epoch, ok, err = p.OffsetForTimestamp(ctx, timestamp)
		}
		if err == nil && !ok && p.Tier().State().Start != start {
			return p.MaxTimestamp(ctx) // the record has just expired
		}
		if err == nil && !ok {
			// No record has a timestamp. Released backup commands take an empty fetch, as during a
			// download, and no result here as proof that the partition is empty.
			return start, -1, history.at(start), true, nil
		}
		return offset, timestamp, epoch, err == nil, err
	}
	if err != nil || !ok || offset >= hw {
		return 0, 0, 0, false, err
	}
	return offset, timestamp, history.at(offset), true, nil
}

// evictedReaches reports whether a record that is only in the store may have a timestamp of ts or later.
func (p *Partition) evictedReaches(ts int64) bool {
	s := p.Tier().State()
	return s.Local > s.Start && s.EvictedTimestamp >= ts
}

func (p *Partition) reading() (*seglog.Log, int64, epochs, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.leading {
		return nil, 0, nil, ErrNotLeader
	}
	return p.log, p.offsets.HighWatermark, p.history, nil
}

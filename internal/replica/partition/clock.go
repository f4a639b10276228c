package partition

import (
	"encoding/binary"
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// futureSlack is how far a time that a node has stamped may be ahead before it counts as wrong.
const futureSlack = time.Minute

// ClusterTime guards deletions by age against a wrong clock. *clustertime.Clock is one.
type ClusterTime interface {
	// Bounds returns a time that the cluster has reached, and one that it has not passed.
	Bounds() (reached, now time.Time)
	// FileTime returns the latest time at which a local file with this modification time can have been written.
	FileTime(modified time.Time) time.Time
}

func (c *Config) bounds() (reached, now time.Time) {
	if c.Time != nil {
		return c.Time.Bounds()
	}
	now = c.Now()
	return now, now
}

func (c *Config) reached() time.Time {
	reached, _ := c.bounds()
	return reached
}

func (c *Config) fileTime(modified time.Time) time.Time {
	if c.Time != nil {
		return c.Time.FileTime(modified)
	}
	return modified
}

// deletesByTime reports whether the item deletes what has expired at the time of its entry.
func (it item) deletesByTime() bool {
	k := kind(it.command[1])
	return k == kindExpire || k == kindCompact || k == kindGracedCompact || k == kindRestampCompact
}

// entryTime returns the time of a shard's entry, in Unix ms. It is no later than a deletion was planned with.
func entryTime(now int64, items []item) int64 {
	for _, it := range items {
		if it.deletesByTime() {
			now = min(now, int64(binary.BigEndian.Uint64(it.command[2:])))
		}
	}
	return now
}

func inFuture(ms int64, now time.Time) bool { return ms > now.Add(futureSlack).UnixMilli() }

// futureSegments has, by last offset, when this replica first saw a segment that a node has dated in the future.
type futureSegments map[int64]time.Time

// dateSegments is fillTimestamps for retention and compaction. It also replaces append times and file times
// from the future, which would block both, by the time when they were first seen. That age is monotonic,
// so it is safe even if the present time is the wrong one. A timestamp after stamped, the latest append time,
// is from a producer or another cluster, and stands.
func (p *Partition) dateSegments(segs []seglog.SegmentInfo, log *seglog.Log, stamped int64, now time.Time) {
	var known, future futureSegments
	if last := p.futureSegments.Load(); last != nil {
		known = *last
	}
	for i := range segs {
		seg := &segs[i]
		byNode := seg.MaxTimestamp <= stamped // or it has none
		p.fillTimestamps(segs[i:i+1], log, now)
		seen, ok := known[seg.LastOffset]
		if !byNode || !ok && !inFuture(seg.MaxTimestamp, now) {
			continue
		}
		if !ok {
			seen = time.Now()
		}
		if future == nil {
			future = make(futureSegments)
		}
		future[seg.LastOffset] = seen
		seg.MaxTimestamp = min(seg.MaxTimestamp, now.Add(-time.Since(seen)).UnixMilli())
	}
	if len(known)+len(future) > 0 {
		p.futureSegments.Store(new(future))
	}
}

// replacedTimestamp bounds the timestamps below an offset that dateSegments has replaced. Searches need them.
func (p *Partition) replacedTimestamp(log *seglog.Log, below int64) (latest int64) {
	if future := p.futureSegments.Load(); future != nil && len(*future) > 0 {
		for _, seg := range log.State().Segments {
			if seg.LastOffset < below {
				latest = max(latest, seg.MaxTimestamp)
			}
		}
	}
	return latest
}

// dateUploads is dateSegments for the append times in a result of bothTiers. A run there shows its segments
// one by one, so each is as old as the first sighting of any offset from its end on.
func (p *Partition) dateUploads(segs []seglog.SegmentInfo, stamped int64, now time.Time) {
	var known, future futureSegments
	if last := p.futureUploads.Load(); last != nil {
		known = *last
	}
	for i, seg := range segs {
		last, seen, ok := seg.LastOffset, time.Time{}, false
		for offset, at := range known {
			if offset >= seg.LastOffset && (!ok || at.Before(seen) || at.Equal(seen) && offset > last) {
				last, seen, ok = offset, at, true
			}
		}
		if seg.MaxTimestamp > stamped || !ok && !inFuture(seg.MaxTimestamp, now) {
			continue
		}
		if !ok {
			seen = time.Now()
		}
		if future == nil {
			future = make(futureSegments)
		}
		future[last] = seen
		segs[i].MaxTimestamp = min(seg.MaxTimestamp, now.Add(-time.Since(seen)).UnixMilli())
	}
	if len(known)+len(future) > 0 {
		p.futureUploads.Store(new(future))
	}
}

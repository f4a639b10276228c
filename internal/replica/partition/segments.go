package partition

import "github.com/raftsman/raftsman/internal/storage/seglog"

const (
	// smallSegment is Kafka 4's minimum segment.bytes. Earlier versions allowed 14, and clients' tests set a
	// few hundred bytes to force compaction.
	smallSegment = 1 << 20
	// fewSegments is how many segments may be arbitrarily small. Each costs a file and manifest space.
	fewSegments = 256
	// Beyond fewSegments, the minimum size starts at leastSegment and doubles every segmentStep segments.
	segmentStep  = 32
	leastSegment = 1 << 10
	// smallEntry bounds an entry's batches while segments are small: each batch may begin a segment, and
	// only the next entry can raise the segment size.
	smallEntry = 256
)

// segmentBytes returns the size of new segments, given how many the log has. It raises a tiny
// segment.bytes as the log grows, which limits small segments to a few hundred.
func segmentBytes(want int64, segments int) int64 {
	if want >= smallSegment || segments < fewSegments {
		return want
	}
	steps := min((segments-fewSegments)/segmentStep, 10)
	return max(want, leastSegment<<steps)
}

// segmentBytes returns the segment size that this leader should propose.
func (a *appender) segmentBytes() int64 {
	a.p.mu.Lock()
	log, want := a.p.log, a.p.currentSettings().SegmentBytes
	a.p.mu.Unlock()
	if log == nil || want >= smallSegment {
		return want
	}
	return segmentBytes(want, log.Segments())
}

const defaultSegment = 256 << 20

// usableSegmentBytes replaces an invalid segment size by a default that is the same on all replicas.
// Released versions have proposed 0 when they could not read their configuration.
func usableSegmentBytes(n int64) int64 {
	if n <= 0 || n > seglog.MaxSegmentBytes {
		return defaultSegment
	}
	return n
}

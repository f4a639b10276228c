package partition

import "github.com/raftsman/raftsman/internal/storage/seglog"

const (
	// smallSegment is the least segment.bytes of Kafka 4. Before that it was 14, and
	// clients' tests set some hundred bytes to have segments sealed and compacted.
	smallSegment = 1 << 20
	// fewSegments may be as small as the topic wants. Each costs a file, and a line
	// in each manifest.
	fewSegments = 256
	// segmentStep is how many more there may be before the next ones are twice as
	// large, from leastSegment on.
	segmentStep  = 32
	leastSegment = 1 << 10
	// smallEntry is how many batches an entry has at most where segments are small:
	// each may begin a segment, and only the next entry can say that they are to be
	// larger.
	smallEntry = 256
)

// segmentBytes returns the size of new segments in a log that already has so many. It raises a tiny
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
	log, want := a.p.log, a.p.settings.SegmentBytes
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

package partition

import (
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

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

// segmentBytes is the size at which new segments begin, where there are so many
// already and the topic wants another size. Some hundred small ones are all there
// ever are.
func segmentBytes(want int64, segments int) int64 {
	if want >= smallSegment || segments < fewSegments {
		return want
	}
	steps := min((segments-fewSegments)/segmentStep, 10)
	return max(want, leastSegment<<steps)
}

// segmentBytes is what this leader's entries are to say.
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

// usableSegmentBytes returns the size that an entry gives new segments. Leaders of earlier
// versions have proposed 0 when they could not read their configuration: the default
// counts then, which is the same on all replicas.
func usableSegmentBytes(n int64) int64 {
	if n <= 0 || n > seglog.MaxSegmentBytes {
		return defaultSegment
	}
	return n
}

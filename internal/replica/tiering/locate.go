package tiering

import (
	"context"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
)

// A location says where a chunk is.
type location struct {
	remote.Chunk
	first   int64 // it serves reads from this offset up to Next
	segment remote.Name
	pos     int64
	aborted []record.Aborted
	// following are the segment's next chunks, and then whole segments.
	following []remote.Extent
}

// locate finds the chunk that holds an offset or, in a gap, the next batch.
func (o objects) locate(ctx context.Context, state remote.State, offset int64) (l location, err error) {
	if offset < state.Start || offset >= state.End() {
		return l, partition.ErrOutOfRange
	}
	segments, err := o.segments(ctx, from(state.Runs, offset)[0])
	if err != nil {
		return l, err
	}
	segments = from(segments, offset)
	if len(segments) == 0 || segments[0].Base > offset { // the log start has risen meanwhile
		return l, partition.ErrOutOfRange
	}
	index, err := o.index(ctx, segments[0])
	if err != nil {
		return l, err
	}
	l.segment, l.first = segments[0].Name, segments[0].Base
	chunks := index.Chunks
	for ; chunks[0].Next <= offset; chunks = chunks[1:] {
		l.first, l.pos = chunks[0].Next, l.pos+chunks[0].Bytes
	}
	l.Chunk = chunks[0]
	l.aborted = overlapping(index.Aborted, l.first, l.Next)
	l.following = appendExtents(appendExtents(nil, chunks[1:]), segments[1:])
	return l, nil
}

func appendExtents[T spanning](to []remote.Extent, items []T) []remote.Extent {
	for _, item := range items[:min(len(items), readAheadChunks-len(to))] {
		to = append(to, item.Span())
	}
	return to
}

// overlapping returns the transactions that may have a batch or their marker in [first, next).
func overlapping(all []record.Aborted, first, next int64) (found []record.Aborted) {
	for _, a := range txnstate.MarkersFrom(all, first) {
		if a.First < next {
			found = append(found, a)
		}
	}
	return found
}

package backup

import (
	"context"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/record"
)

// expires reports whether retention applies to a topic with these settings.
func expires(settings map[string]string) bool {
	return slices.Contains(config.Items(valueOf(settings, cleanupPolicy)), "delete")
}

// retentionMillis is the age at which a topic with these settings deletes records. It is negative if it does not.
func retentionMillis(settings map[string]string) int64 {
	if !expires(settings) {
		return -1
	}
	return config.Number(valueOf(settings, "retention.ms"))
}

// A timeline finds offsets by time in a backed-up partition. It reads few of the objects, and none twice.
type timeline struct {
	part  *Part
	read  func(context.Context, Object) ([]byte, error)
	peaks map[int][]peak // by the index of the object
}

// A peak is a batch that is newer than all before it in its object.
type peak struct{ offset, timestamp int64 }

func (r *restorer) timeline(ctx context.Context, t Topic, index int32) (*timeline, error) {
	part, err := r.readPart(ctx, t, index)
	if err != nil {
		return nil, err
	}
	read := func(ctx context.Context, o Object) ([]byte, error) { return r.readObject(ctx, part, o) }
	return &timeline{part: part, read: read, peaks: make(map[int][]peak)}, nil
}

// firstYounger returns the offset of the first batch that is younger than an age at some time. Retention stops
// there. A negative age is no limit. If the timestamps are out of order, the result may be too high.
func (l *timeline) firstYounger(ctx context.Context, millis int64, at time.Time) (offset int64, err error) {
	if millis < 0 {
		return l.part.Start, nil
	}
	offset = l.part.End
	if millis == 0 {
		return offset, nil
	}
	since := at.UnixMilli() - millis
	hasYounger := func(object int) bool {
		var peaks []peak
		if err == nil {
			peaks, err = l.peaksOf(ctx, object)
		}
		i := slices.IndexFunc(peaks, func(p peak) bool { return p.timestamp >= since })
		if i >= 0 {
			offset = min(offset, peaks[i].offset)
		}
		return i >= 0
	}
	if len(l.part.Objects) > 0 && !hasYounger(0) { // most often the first has
		sort.Search(len(l.part.Objects), hasYounger)
	}
	return max(offset, l.part.Start), err
}

func (l *timeline) peaksOf(ctx context.Context, object int) ([]peak, error) {
	peaks, known := l.peaks[object]
	if known {
		return peaks, nil
	}
	data, err := l.read(ctx, l.part.Objects[object])
	if err != nil {
		return nil, err
	}
	for len(data) > 0 {
		var b record.Batch
		b, data, err = record.NextBatch(data)
		if err != nil {
			return nil, err
		}
		if b.NumRecords() == 0 || b.LastOffset() < l.part.Start {
			continue
		}
		timestamp := b.IndexTimestamp()
		if timestamp < 0 { // its age counts from the restore
			timestamp = math.MaxInt64
		}
		if len(peaks) == 0 || timestamp > peaks[len(peaks)-1].timestamp {
			peaks = append(peaks, peak{b.BaseOffset(), timestamp})
		}
	}
	l.peaks[object] = peaks
	return peaks, nil
}

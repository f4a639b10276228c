package tiering

import (
	"context"
	"slices"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// A runList collects the segments of a run, from the newest backwards.
type runList struct {
	run         remote.Run
	floor, next int64            // it lacks the offsets in [floor, next)
	found       []remote.Segment // newest first
}

func (l *runList) complete() bool { return l.next <= l.floor }

// prepend adds those of some consecutive segments that it lacks.
func (l *runList) prepend(segments ...remote.Segment) {
	for _, s := range slices.Backward(segments) {
		if !s.IsGap() && l.floor < s.Next && s.Next <= l.next {
			l.found, l.next = append(l.found, s), s.Base
		}
	}
}

// withGaps returns the whole run, oldest first. The gaps share the bytes that no segment accounts for.
func (l *runList) withGaps() (all []remote.Segment) {
	at, bytes, offsets := l.floor, l.run.Bytes, int64(0)
	gapTo := func(next int64) {
		if oldest := l.run.Oldest; at < oldest.Next && oldest.Next <= next { // retention expects a boundary there
			all, at, bytes = append(all, remote.Gap(at, oldest)), oldest.Next, bytes-oldest.Bytes
		}
		if at < next {
			all, offsets = append(all, remote.Gap(at, remote.Extent{Next: next, MaxTimestamp: l.run.MaxTimestamp})), offsets+next-at
		}
	}
	for _, s := range slices.Backward(l.found) {
		gapTo(s.Base)
		all, at, bytes = append(all, s), s.Next, bytes-s.Bytes
	}
	gapTo(l.run.Next)
	for i, s := range all {
		if s.IsGap() && s.Next != l.run.Oldest.Next {
			all[i].Bytes = shareOf(bytes, s.Next-s.Base, offsets)
		}
	}
	return all
}

// shareOf returns bytes * part / whole, and at least 1.
func shareOf(bytes, part, whole int64) int64 {
	return max(int64(float64(bytes)*float64(part)/float64(whole)), 1)
}

// partOf returns the offsets in [base, next) of a segment as a gap, or nothing.
func partOf(s remote.Segment, base, next int64) []remote.Segment {
	if base >= next {
		return nil
	}
	return []remote.Segment{remote.Gap(base, remote.Extent{Next: next, Bytes: shareOf(s.Bytes, next-base, s.Next-s.Base), MaxTimestamp: s.MaxTimestamp})}
}

// recorded returns what a run's summary and its two newest indexes name.
func (o objects) recorded(ctx context.Context, run remote.Run) (*runList, error) {
	l := &runList{run: run, floor: o.history().Floor(run), next: run.Next}
	l.prepend(run.Previous, run.Newest)
	for _, seg := range []remote.Segment{run.Newest, run.Previous} {
		if !l.complete() {
			x, err := o.index(ctx, seg)
			if err != nil && !isLost(err) {
				return nil, err
			}
			l.prepend(x.Earlier...)
		}
	}
	return l, nil
}

// segments lists the segments of a run that are not recorded as deleted. It lists the store if no index
// names them, and returns gaps for those that it does not find.
func (o objects) segments(ctx context.Context, run remote.Run) ([]remote.Segment, error) {
	l, err := o.recorded(ctx, run)
	if err == nil && !l.complete() {
		l, err = o.completed(ctx, l)
	}
	if err != nil {
		return nil, err
	}
	return l.withGaps(), nil
}

// continuable reports whether the index of the next segment may list these.
func continuable(segments []remote.Segment) bool {
	return len(segments) < remote.RunLength && !slices.ContainsFunc(segments, remote.Segment.IsGap)
}

// runToContinue returns the live segments of a run, or nil if the next segment must begin another.
func (o objects) runToContinue(ctx context.Context, run remote.Run) ([]remote.Segment, error) {
	l, err := o.recorded(ctx, run)
	if err != nil {
		return nil, err
	}
	if all := l.withGaps(); continuable(all) {
		return all, nil
	}
	return nil, nil
}

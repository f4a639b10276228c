package partition

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Layout is what a replica's segments are.
type Layout struct {
	// CompactedUpTo is where the part ends that was compacted, or may be at any
	// time. Behind it there is what was appended, batch for batch.
	CompactedUpTo int64        `json:"compacted_up_to"`
	Log           seglog.State `json:"log"`
	// Settled is the offset behind the last marker that has aborted batches below CompactedUpTo, or 0.
	Settled int64 `json:"settled,omitempty"`
}

// Layout returns what this replica's segments are.
func (s Storage) Layout() (l Layout, err error) {
	log, st, pending, err := s.p.compactor.undone()
	if err != nil {
		return l, err
	}
	l.CompactedUpTo, l.Log = st.Compacted.UpTo, st
	for _, c := range pending {
		l.CompactedUpTo = max(l.CompactedUpTo, c.UpTo)
	}
	for _, seg := range st.Segments {
		if seg.Generation > 0 {
			l.CompactedUpTo = max(l.CompactedUpTo, seg.LastOffset+1)
		}
	}
	aborted, err := s.p.abortedBetween(log, l.CompactedUpTo, l.CompactedUpTo)
	if n := len(aborted); n > 0 {
		l.Settled = aborted[n-1].Marker + 1
	}
	return l, err
}

// Values sums up the last value of each key in a range below this replica's high
// watermark. It takes up to memory bytes for the keys.
func (s Storage) Values(ctx context.Context, r seglog.ValuesRequest, memory int64) (v seglog.Values, err error) {
	log, err := s.p.stored()
	if err != nil {
		return v, err
	}
	if next := log.State().Next; r.To > next {
		return v, fmt.Errorf("values up to offset %d: this replica has applied all before %d only", r.To, next)
	}
	aborted, err := s.p.abortedBetween(log, r.From, r.To)
	if err != nil {
		return v, err
	}
	// Other replicas may not have the later markers yet.
	r.Aborted = record.NewAbortedSet(aborted[:len(aborted)-len(txnstate.MarkersFrom(aborted, r.To))])
	pin := log.Pin()
	defer func() { err = errors.Join(err, pin.Close()) }()
	return pin.Values(ctx, r, memory)
}

// Graft replaces the beginning of the log, with a damaged segment in it, by another
// replica's segments (seglog.Log.Graft).
func (s Storage) ReplacePrefix(ctx context.Context, damaged int64, from seglog.State, fetch seglog.Fetch) error {
	log, err := s.p.stored()
	if err != nil {
		return err
	}
	err = log.Graft(ctx, damaged, from, fetch)
	s.p.freeSoon(log)
	return err
}

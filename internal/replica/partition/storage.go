package partition

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Storage verifies and repairs a partition's segments on this node, whether it leads or not.
type Storage struct{ p *Partition }

// Progress is how much of a partition a node has applied.
type Progress struct {
	Applied       uint64 // index of the last applied entry
	Start         int64  // first offset in the local segments
	HighWatermark int64  // one after the last record that was applied
}

// Progress returns how much of the partition this node has applied.
func (s Storage) Progress() (Progress, error) {
	if _, err := s.p.stored(); err != nil {
		return Progress{}, err
	}
	applied := s.p.Group().AppliedIndex()
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	return Progress{Applied: applied, Start: s.p.firstStored, HighWatermark: s.p.offsets.HighWatermark}, nil
}

// Life returns how often this replica has emptied its log. Only replicas in the same life have the same records.
func (s Storage) Life() int64 { return s.p.life.Load() }

// Digest hashes a range below the high watermark, and returns the local start. The digest is empty if
// the range begins below that.
func (s Storage) Digest(r seglog.DigestRequest) (d seglog.Digest, start int64, err error) {
	log, err := s.p.stored()
	if err != nil {
		return d, 0, err
	}
	pin := log.Pin()
	defer func() { err = errors.Join(err, pin.Close()) }()
	st := pin.State()
	if r.From < st.Start {
		return d, st.Start, nil
	}
	if r.To > st.Next {
		return d, st.Start, fmt.Errorf("digest up to offset %d: this replica has applied all before %d only", r.To, st.Next)
	}
	d, err = pin.Digest(r)
	return d, st.Start, err
}

// Verify compares a segment with its stored checksum, and describes a mismatch. The description is
// empty if the segment is intact or gone.
func (s Storage) Verify(segment int64) (corruption string, err error) {
	log, err := s.p.stored()
	if err != nil {
		return "", err
	}
	pin := log.Pin()
	defer func() { err = errors.Join(err, pin.Close()) }()
	err = pin.Prove(segment)
	var found *seglog.DamageError
	if errors.As(err, &found) {
		return found.Error(), nil
	}
	if errors.Is(err, seglog.ErrOutOfRange) {
		err = nil
	}
	return "", err
}

// CheckFiles is seglog.Log.CheckFiles. A closed partition has lost nothing.
func (s Storage) CheckFiles() (lost []seglog.LostFile, checked int) {
	log, err := s.p.stored()
	if err != nil {
		return nil, 0
	}
	return log.CheckFiles()
}

// Segment describes the segment that begins at base, or returns the zero value.
func (s Storage) Segment(base int64) (info seglog.SegmentInfo) {
	log, err := s.p.stored()
	if err != nil {
		return info
	}
	for _, seg := range log.OldestSegments() {
		if seg.Base == base {
			info = seg
		}
	}
	return info
}

// Layout describes a partition's segments on one node.
type Layout struct {
	// CompactedUpTo is the offset below which compaction has run, or may run at any time. Later batches are
	// unchanged.
	CompactedUpTo int64        `json:"compacted_up_to"`
	Log           seglog.State `json:"log"`
	// Settled is the offset after the last marker that has aborted batches below CompactedUpTo, or 0.
	Settled int64 `json:"settled,omitempty"`
}

// Layout describes the segments, and how far compaction may have changed them.
func (s Storage) Layout() (l Layout, err error) {
	log, st, pending, err := s.p.compactor.backlog()
	if err != nil {
		return l, err
	}
	l.CompactedUpTo, l.Log = st.Compacted.UpTo, st
	for _, c := range pending {
		l.CompactedUpTo = max(l.CompactedUpTo, c.UpTo)
	}
	for _, seg := range st.Segments {
		if seg.Rewritten() {
			l.CompactedUpTo = max(l.CompactedUpTo, seg.LastOffset+1)
		}
	}
	aborted, err := s.p.abortedBetween(log, l.CompactedUpTo, l.CompactedUpTo)
	if n := len(aborted); n > 0 {
		l.Settled = aborted[n-1].Marker + 1
	}
	return l, err
}

// Values hashes the last value of each key in a range below the high watermark. It uses up to memory
// bytes for the keys.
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

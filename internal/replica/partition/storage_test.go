package partition

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

func TestStorageFindsAndRepairsCorruption(t *testing.T) {
	r, peer := newTransactor(t), newTransactor(t)
	for base := range int64(3) {
		applyTo(t, command{kind: kindBatches}, batchOf(t, 1), r.p, peer.p)
		applyTo(t, command{kind: kindRoll, arg: [2]int64{base}}, nil, r.p, peer.p)
	}
	s, other := r.p.Storage(), peer.p.Storage()
	r.prints(r.p.log.State().Segments[1], seglog.SegmentInfo{}, "")(s.Segment(1), s.Segment(9), valueOf(s.Verify(9)))
	for _, repair := range []func() error{
		func() error { return errOf(s.Repair(0, other.ReadSegment)) },
		func() error { return s.ReplacePrefix(t.Context(), 0, valueOf(other.Layout()).Log, other.ReadSegment) },
	} {
		r.restart()
		f := valueOf(r.p.cfg.Segments.FS.OpenWrite(SegmentFile(r.p.Dir(), 0, 0)))
		r.is(errors.Join(errOf(f.WriteAt([]byte{9}, 65)), f.Close()), nil)
		r.prints(true, nil, "")(valueOf(s.Verify(0)) != "", repair(), valueOf(s.Verify(0)))
		d, _, err := s.Digest(seglog.DigestRequest{To: 3})
		r.prints(3, "[]", nil)(d.Batches, d.Damage, err)
	}
	r.prints(true, 0)(valueOf(s.Layout()).CompactedUpTo > 0, valueOf(other.Layout()).CompactedUpTo)
	values := func(to int64) error { return errOf(s.Values(t.Context(), seglog.ValuesRequest{To: to}, 1<<20)) }
	r.prints(nil, true, nil)(values(3), values(4) != nil, errOf(s.ReadSegment(2, make([]byte, 1), 0)))

	// No call has left a segment pinned.
	r.apply(command{kind: kindLogStart, arg: [2]int64{3}}, nil)
	persist(t, r.p)
	r.prints("[]", nil)(r.p.cfg.Segments.FS.List(logDir(r.p.Dir())))
	r.prints(nil, ErrClosed, ErrClosed)(r.p.closeLog(), errOf(s.Layout()), errOf(r.p.Outcomes()))
	r.prints(seglog.CompactStats{}, false, nil)(r.p.compactor.Compact(t.Context(), CompactLimits{}))
}

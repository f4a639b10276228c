package seglog

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestCompactionResult(t *testing.T) {
	for _, c := range []struct {
		upTo, bytes, first, end int64
		files                   string
		stats                   CompactStats
	}{
		{3, 400, 0, 0, "[0 4 8 12]", CompactStats{}},
		{7, 400, 0, 4, "[0 4 8 12]", CompactStats{800, 0, 0, 0, 4, 4, 1, 0, 0}},
		{8, 799, 2, 8, "[2-1 4 8 12]", CompactStats{1600, 200, 400, 200, 8, 6, 1, 1, 1}},
		{8, 800, 2, 8, "[2-1 8 12]", CompactStats{1600, 600, 800, 600, 8, 6, 1, 2, 1}},
		{99, 400, 6, 12, "[6-2 8 12]", CompactStats{2400, 200, 800, 200, 12, 6, 1, 2, 1}},
	} {
		r, q := newRig(t, 14), CompactRequest{Seq: 1, UpTo: c.upTo, SegmentBytes: c.bytes}
		before := r.State()
		expect.That(r.Compact(t.Context(), q)).Is(t, c.stats, nil)
		expect.That(r.Compact(t.Context(), q)).Is(t, CompactStats{}, nil)
		expect.That(r.RemoveObsolete(before), r.Obsolete(), r.RemoveObsolete(r.State()), r.files("log", ".log"), len(r.files("log", ".index")), r.Compacted().UpTo).
			Is(t, nil, c.stats.Before, nil, c.files, r.Segments()-1, c.end)
		r.holds(c.first, 14)
		q.Seq++
		expect.That(compactNow(t, r.Log, q).Read).Is(t, 100*(c.end-c.first)) // no keys are new
	}
}

func TestStartRisesDuringCompaction(t *testing.T) {
	for start, files := range map[int64]string{7: "[2-1 8]", 8: "[8]"} {
		r := newRig(t, 10)
		compactNow(t, r.Log, CompactRequest{Seq: 1, UpTo: 8, SegmentBytes: 800, Wait: func(context.Context, int) error { r.SetStart(start); return nil }})
		expect.That(r.RemoveObsolete(r.State()), r.files("log", ".log")).Is(t, nil, files)
		r.holds(start, 10)
	}
}

func TestAbortedRecordSupersedesNothing(t *testing.T) {
	r, b := newRig(t, 6), record.Batch(rigBytes(t, 6, 7))
	b.SetTransactional()
	binary.BigEndian.PutUint32(b[record.CRCStart-4:], b.ComputeCRC())
	expect.NoError(t, r.Append(b, 6, 1))
	roll(r.Log)
	aborted := record.AbortedSet{b.ProducerID(): {{ProducerID: b.ProducerID(), First: 6, Marker: 7}}}
	want, _ := r.Pin().Values(t.Context(), ValuesRequest{To: 6}, 0)
	expect.That(r.Pin().Values(t.Context(), ValuesRequest{To: 7, Aborted: aborted}, 0)).Is(t, want, nil)
	expect.That(compactNow(t, r.Log, CompactRequest{Seq: 1, UpTo: 7, Aborted: aborted}).Kept).Is(t, 6)
}

func TestCompactionInSeveralPasses(t *testing.T) {
	r, recs := newRig(t, 0), make([]rec, 1500)
	for i := range recs {
		recs[i] = rec{Key: fmt.Append(nil, i%1000), Value: make([]byte, 750)}
	}
	recs[1].Key = nil
	expect.NoError(t, r.Append(encode(t, 0, recs), 0, 1)) // larger than a scan's buffer
	roll(r.Log)
	d, err := r.Pin().Digest(DigestRequest{To: 1500})
	expect.That(err, d.CRC, d.Damage).Is(t, nil, r.State().Segments[0].CRC, "[]")
	stats := compactNow(t, r.Log, CompactRequest{Seq: 1, UpTo: 1500})
	expect.That(stats.Kept, stats.Passes).Is(t, 1000, 3)
}

func TestUnchangedSegmentCountsAsProgress(t *testing.T) {
	r := newRig(t, 6)
	roll(r.Log)
	compactHalf(t, r.Log, CompactRequest{Seq: 1, UpTo: 6}, 4)
	expect.That(r.Compacted()).Is(t, Compacted{Pass: 1, Done: 4})
}

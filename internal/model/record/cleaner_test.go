package record

import (
	"bytes"
	"slices"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
)

// FuzzClean checks that cleaning a valid stored batch yields a valid batch with the same offsets and
// a subset of the records, and that cleaning the result changes nothing.
func FuzzClean(f *testing.F) {
	for _, codec := range []int{0, 1, 2, 3, 4, recordtest.XerialSnappy} {
		for which := range byte(4) {
			f.Add([]byte(encode(f, codec, []rec{
				{Timestamp: 5, Key: []byte("a"), Value: []byte("one")}, {Timestamp: 9, Key: []byte("k")}, {Timestamp: 2, Value: []byte("x")}, {Timestamp: 4, Key: []byte("b"), Value: []byte("y")},
			})), which, true)
		}
	}
	f.Fuzz(func(t *testing.T, p []byte, which byte, keepOffsets bool) {
		b := Batch(bytes.Clone(p))
		if len(b) >= BatchHeaderLen {
			b.updateCRC()
		}
		if b.ValidateStored() != nil {
			return
		}
		before, malformed := recordsOf(b)
		c := Cleaner{Now: 100, Horizon: 200}
		superseded := func(offset int64, key []byte) bool { return which>>(offset&7)&1 != 0 && key != nil }
		out, err := c.Clean(b, keepOffsets, superseded)
		if err != nil && malformed != nil {
			return // compaction keeps such a batch unchanged
		}
		if err != nil {
			t.Fatal(err)
		}
		if out == nil {
			horizon, ok := b.DeleteHorizon()
			expired := ok && horizon <= c.Now && b.BaseOffset() < c.Settled
			if keepOffsets || b.Control() && b.NumRecords() > 0 && !expired {
				t.Fatal("nothing is left")
			}
			return
		}
		out = bytes.Clone(out)
		if err := out.ValidateStored(); err != nil {
			t.Fatalf("what is left: %v", err)
		}
		if out.BaseOffset() != b.BaseOffset() || out.LastOffset() != b.LastOffset() || out.ProducerID() != b.ProducerID() ||
			out.BaseSequence() != b.BaseSequence() || out.LeaderEpoch() != b.LeaderEpoch() {
			t.Fatal("the batch is another")
		}
		if b.Control() {
			return
		}
		after, err := recordsOf(out)
		if err != nil || int(out.NumRecords()) != len(after) {
			t.Fatalf("%d records, %d of them there: %v", out.NumRecords(), len(after), err)
		}
		for _, r := range after {
			i := slices.IndexFunc(before, func(o rec) bool { return o.Offset == r.Offset })
			if i < 0 || before[i].Timestamp != r.Timestamp || !bytes.Equal(before[i].Key, r.Key) || !bytes.Equal(before[i].Value, r.Value) || r.Key == nil {
				t.Fatalf("record at %d was not there so", r.Offset)
			}
		}
		again, err := c.Clean(out, keepOffsets, superseded)
		if err != nil || !bytes.Equal(again, out) {
			t.Fatalf("compacting again changes %d bytes to %d: %v", len(out), len(again), err)
		}
	})
}

func recordsOf(b Batch) (recs []rec, err error) {
	err = Records(b, func(offset, ts int64, key, value []byte) bool {
		recs = append(recs, rec{Offset: offset, Timestamp: ts, Key: slices.Clone(key), Value: slices.Clone(value)})
		return true
	})
	return recs, err
}

// TestCompactTogether: logs that are compacted at the same time do not get each other's
// records, though they share the memory into which batches are decompressed.
func TestCompactTogether(t *testing.T) {
	var wg sync.WaitGroup
	for i := range byte(8) {
		want := rec{Offset: 1, Key: []byte("b"), Value: bytes.Repeat([]byte{i}, 1<<20)}
		b := encode(t, codecLZ4, []rec{{Key: []byte("a")}, want})
		wg.Go(func() {
			var c Cleaner
			for range 20 {
				out, err := c.Clean(b, false, func(offset int64, _ []byte) bool { return offset != want.Offset })
				if err != nil {
					t.Error(err)
					return
				}
				if left, err := recordsOf(out); err != nil || len(left) != 1 || !bytes.Equal(left[0].Value, want.Value) {
					t.Errorf("%d records are left of log %d, or another value: %v", len(left), i, err)
					return
				}
			}
		})
	}
	wg.Wait()
}

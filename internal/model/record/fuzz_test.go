package record

import (
	"bytes"
	"math"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
)

func seedBatches(f *testing.F) {
	for _, codec := range []int{0, 1, 2, 3, 4, recordtest.XerialSnappy} {
		f.Add([]byte(encode(f, codec, []rec{{Timestamp: 5, Value: []byte("one")}, {Timestamp: 9, Key: []byte("k")}})))
	}
}

func FuzzNextBatch(f *testing.F) {
	seedBatches(f)
	f.Fuzz(func(t *testing.T, p []byte) {
		for rest := p; len(rest) > 0; {
			b, tail, err := NextBatch(rest)
			if err != nil {
				return
			}
			if int64(len(b)) != b.Size() || len(b)+len(tail) != len(rest) || len(b) < BatchHeaderLen {
				t.Fatalf("split %d into %d and %d", len(rest), len(b), len(tail))
			}
			b.LastOffset()
			rest = tail
		}
	})
}

func FuzzValidate(f *testing.F) {
	seedBatches(f)
	f.Fuzz(func(t *testing.T, p []byte) {
		b := Batch(bytes.Clone(p))
		if len(b) >= BatchHeaderLen {
			b.updateCRC() // or nearly nothing would get past it
		}
		if b.Validate() != nil {
			return
		}
		if b.NumRecords() != b.LastOffsetDelta()+1 {
			t.Fatal("valid batch with wrong count")
		}
		b.SetBaseOffset(1 << 50)
		b.SetLeaderEpoch(9)
		if err := b.Validate(); err != nil {
			t.Fatalf("invalid once its offset is set: %v", err)
		}
	})
}

func FuzzRecords(f *testing.F) {
	seedBatches(f)
	f.Fuzz(func(t *testing.T, p []byte) {
		n, last := 0, int64(math.MinInt64)
		err := Records(p, func(offset, _ int64, key, value []byte) bool {
			if offset <= last && n > 0 && offset-last > math.MinInt32 {
				t.Fatal("offsets do not grow")
			}
			n, last = n+1, offset
			return true
		})
		if err == nil && n != int(Batch(p).NumRecords()) {
			t.Fatalf("%d records of %d without an error", n, Batch(p).NumRecords())
		}
	})
}

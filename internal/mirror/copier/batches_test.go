package copier

import (
	"bytes"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
)

// FuzzWholeBatches: whatever a source sends, only ascending batches below its end are stored.
func FuzzWholeBatches(f *testing.F) {
	for _, second := range []int64{2, 5, 6, 10} {
		both := slices.Concat(record.Empty(5), record.Empty(second))
		f.Add([]byte(both), int64(4))
		f.Add([]byte(both[:100]), int64(6))
	}
	f.Fuzz(func(t *testing.T, data []byte, offset int64) {
		got, _ := wholeBatches(data, offset, 10, len(data), record.Batch.CheckFrame)
		if !bytes.HasPrefix(data, got.batches) {
			t.Fatal("the result is not a prefix of the response")
		}
		for rest, next := got.batches, offset; len(rest) > 0; {
			b, after, err := record.NextBatch(rest)
			if err != nil || b.LastOffset() < next || b.LastOffset() >= 10 || next > offset && b.BaseOffset() < next || b.BaseOffset() > next && got.gap < 0 {
				t.Fatalf("accepted %x after offset %d with gap %d: %v", rest, next, got.gap, err)
			}
			rest, next = after, b.LastOffset()+1
		}
	})
}

func TestWholeBatches(t *testing.T) {
	at := func(base int64) []byte { // two records
		var builder record.Builder
		builder.Add(1, nil, nil)
		builder.Add(1, nil, nil)
		b := builder.Batch()
		b.SetBaseOffset(base)
		return b
	}
	f := func(offset int64, taken int, gap int64, halts bool, batches ...[]byte) {
		t.Helper()
		got, err := wholeBatches(slices.Concat(batches...), offset, 9, 3, record.Batch.CheckFrame)
		if !bytes.Equal(got.batches, slices.Concat(batches[:taken]...)) || isObstacle(err) != halts || !halts && got.gap != gap {
			t.Errorf("%d bytes, gap %d, %v", len(got.batches), got.gap, err)
		}
	}
	old := at(2)
	old[16] = 1
	f(1, 3, -1, false, at(0), at(2), at(4), at(6))
	f(6, 1, -1, false, at(6), at(8))
	f(0, 2, 0, false, at(1), at(5))
	f(0, 2, 2, false, at(0), record.Empty(2))
	f(0, 0, -1, false, at(0)[:5])
	f(0, 0, -1, false, at(0)[:70])
	f(0, 1, -1, false, at(0), old)
	f(2, 0, 0, true, old)
	f(2, 0, 0, true, at(0))
	f(0, 0, 0, true, at(0), at(1))
}

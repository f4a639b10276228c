package copier

import (
	"bytes"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/record"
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

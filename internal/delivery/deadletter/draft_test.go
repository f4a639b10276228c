package deadletter

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/share"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// testLog starts at offset 2, and is still downloading from offset 100 on.
type testLog []record.Batch

func (l testLog) Fetch(f partition.Fetch) (got partition.Fetched, err error) {
	if got.Offsets.Start, got.Pending = 2, f.Offset >= 100; f.Offset < 2 {
		return got, partition.ErrOutOfRange
	}
	for _, b := range l {
		if b.LastOffset() >= f.Offset {
			got.Data = seglog.CopyData(b, b.LastOffset()+1)
			break
		}
	}
	return got, nil
}

func batchAt(offset int64, sizes ...int) record.Batch {
	var builder record.Builder
	for _, size := range sizes {
		builder.Add(1, nil, make([]byte, size))
	}
	b := builder.Batch()
	b.SetBaseOffset(offset)
	return b
}

func TestCopies(t *testing.T) {
	log := testLog{batchAt(2, 2, 3), batchAt(6, 6, 3<<20, 8, 1<<20+1, 10), record.Empty(11), batchAt(12, 12)}
	log[3][len(log[3])-2]++
	var large sync.Mutex
	f := func(first, end int64, want string, wantErr error) { // want has offset:bytes for each letter
		t.Helper()
		d := draft{maxBytes: 2 << 20, large: &large, rest: []share.Range{{First: first, End: end, Status: share.Rejected}}}
		defer d.release()
		got, err := "", d.copyFrom(log)
		_ = record.WholeRecords(d.builder.Batch(), func(r record.Record) bool {
			r.Headers(func(key string, value []byte) {
				if key == "__dlq.errors.offset" {
					got += fmt.Sprintf("%s:%d ", value, len(r.Value))
				}
			})
			return true
		})
		if got != want || err != wantErr {
			t.Errorf("got %q, %v; want %q, %v", got, err, want, wantErr)
		}
	}
	f(0, 3, "0:0 1:0 2:2 ", nil)     // expired
	f(3, 7, "3:3 4:0 5:0 6:6 ", nil) // compacted
	f(7, 11, "7:0 8:8 ", nil)        // oversized, and one that needs its own batch
	f(9, 11, "9:1048577 ", nil)
	f(10, 13, "10:10 11:0 ", record.ErrCorrupt)
	f(13, 14, "", errNotRead)
	f(100, 101, "", errDownloading)
	large.Lock()
	f(9, 11, "", errLargeBusy)
}

func TestBatchFitsItsTopic(t *testing.T) {
	d := draft{topic: "t", group: "g", index: 99_999, maxBytes: 10_000, rest: []share.Range{{First: 1 << 62, End: 1<<62 + 1000, Deliveries: 25, Status: share.Exhausted}}}
	d.skipTo(share.MaxOffset)
	if size := len(d.builder.Batch()); size > d.maxBytes || size < d.maxBytes/2 || d.letters+count(d.rest) != 1000 {
		t.Errorf("%d letters in %d bytes, and %v are left", d.letters, size, d.rest)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(encode(peers.PartitionID{TopicID: "id", Index: 3}, batchAt(0, 1)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if id, batch, err := decode(b); err == nil && !bytes.Equal(encode(id, batch), b) {
			t.Error("the message has changed")
		}
	})
}

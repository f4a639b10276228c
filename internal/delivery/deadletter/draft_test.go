package deadletter

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/replica/partition"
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
	f.Add(lettersRequest{peers.PartitionID{TopicID: "id", Index: 3}, batchAt(0, 1)}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if req, err := decodeLettersRequest(b); err == nil && !bytes.Equal(req.encode(), b) {
			t.Error("the message has changed")
		}
	})
}

func TestMessagesNeedAPartition(t *testing.T) {
	for _, want := range []peers.PartitionID{{}, {TopicID: "id", Index: 3}, {Index: -1}} {
		whole := lettersRequest{partition: want}.encode()
		for size := range len(whole) + 1 {
			if req, err := decodeLettersRequest(whole[:size:size]); (err == nil) != (size == len(whole) && want.Index >= 0) || err == nil && req.partition != want {
				t.Errorf("%d bytes of %v: %v, %v", size, want, req.partition, err)
			}
		}
	}
}

func TestHead(t *testing.T) {
	ranges := []share.Range{{First: 1, End: 3}, {First: 5, End: 7}}
	for n := range int64(6) {
		if got := head(ranges, n); count(got) != min(n, 4) || int64(len(got)) != min((n+1)/2, 2) {
			t.Errorf("the first %d are %v", n, got)
		}
	}
}

func TestCopiesSpanPieces(t *testing.T) {
	data := slices.Concat(batchAt(0, 1), batchAt(1, 1, 2), batchAt(3, 3))
	data[record.BatchHeaderLen]++ // no letter needs this batch
	d := draft{maxBytes: batchBytes, rest: []share.Range{{First: 2, End: 4, Status: share.Rejected}}}
	if err := d.copyBatches([][]byte{data[:100], data[100:]}); err != nil || d.letters != 2 || d.copied != 2 {
		t.Errorf("%d letters with %d copies: %v", d.letters, d.copied, err)
	}
}

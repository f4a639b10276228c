package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/record/recordtest"
)

// paddedBatch returns a gzip batch of one record, with a byte after the compressed data.
func paddedBatch(t testing.TB) []byte {
	b := recordtest.Encode(t, recordtest.Gzip, []recordtest.Record{{Value: []byte("v")}})
	return recordtest.Frame(recordtest.Gzip, append(b[record.BatchHeaderLen:], 0), 1, 0, 0)
}

func TestReframedBatchIsCheckedAndStored(t *testing.T) {
	p, w := checker(time.Now()), &Write{Batch: paddedBatch(t)}
	if _, err := p.appender.check(w, &Settings{CleanupCompact: true}); !errors.Is(err, ErrInvalidRecord) {
		t.Errorf("a record without a key in a compacted topic: %v", err)
	}
	if _, err := p.appender.check(w, &Settings{}); err != nil {
		t.Fatal(err)
	}
	if err := record.Batch(w.Batch).CheckRecords(); err != nil {
		t.Errorf("the batch to be stored: %v", err)
	}
}

func TestReframedBatchMustFitTheLimit(t *testing.T) {
	// One large snappy block is smaller than the leader's several blocks.
	b := recordtest.Encode(t, recordtest.Snappy, []recordtest.Record{{Value: bytes.Repeat([]byte("0123456789"), 30_000)}})
	block, emptyStream := b[record.BatchHeaderLen:], recordtest.Compress(t, recordtest.XerialSnappy, nil)
	streams := binary.BigEndian.AppendUint32(bytes.Repeat(emptyStream, 2), uint32(len(block)))
	b = recordtest.Frame(recordtest.Snappy, append(streams, block...), 1, 0, 0)

	_, err := checker(time.Now()).appender.check(&Write{Batch: b}, &Settings{MaxMessageBytes: int32(len(b))})
	if !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "as one stream") {
		t.Errorf("got %v, want ErrTooLarge with the framing as its cause", err)
	}
}

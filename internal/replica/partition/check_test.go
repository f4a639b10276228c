package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/record/recordtest"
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

func TestClientBatchesAreChecked(t *testing.T) {
	const transactional, control, horizon = 0x10, 0x20, 0x40
	e, p := expect{t}, checker(time.UnixMilli(5000))
	check := func(w Write, s Settings) error { return errOf(p.appender.check(&w, &s)) }
	batch := func(attributes byte, id int64, epoch int16, sequence int32) []byte {
		b := fromProducer(t, id, sequence)
		b[22] = attributes
		binary.BigEndian.PutUint16(b[51:], uint16(epoch))
		binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
		return b
	}
	for i, w := range []Write{
		{Batch: batch(control, 0, 0, 0)}, {Batch: batch(horizon, 0, 0, 0)}, {Batch: batch(0, 0, -1, 0)}, {Batch: batch(0, 0, 0, -1), Term: 1},
		{Batch: batch(transactional, 0, 0, 0)}, {Batch: batch(0, 0, 0, 0), Number: 1},
		{Batch: batch(transactional, -1, 0, 0), Number: 1}, {Batch: batch(transactional, 0, 0, -1), Number: 1},
	} {
		e.prints(i, true)(i, errors.Is(check(w, Settings{}), ErrInvalidRecord))
	}
	good := Write{Batch: batch(transactional, 0, 0, 0), Number: 1}
	size := int32(len(good.Batch))
	e.is(check(good, Settings{MaxMessageBytes: size}), nil)
	e.is(check(good, Settings{MaxMessageBytes: size - 1}), ErrTooLarge)
	e.is(check(Write{Batch: paddedBatch(t), Term: 1}, Settings{}), record.ErrCompression)
	for _, s := range []Settings{{CleanupCompact: true}, {MaxRecordBytes: 1}, {TimestampBeforeMax: time.Second}} {
		if found, ok := errors.AsType[*RecordsError](check(Write{Batch: paddedBatch(t)}, s)); !ok || found.Records[0].Message == "" {
			t.Errorf("%+v: the record has no explanation", s)
		}
	}
	e.is(p.Mirror().Check(batch(control, 0, 0, 0), 0, size), ErrInvalidRecord)
	p.cfg.Level = func() int { return featurelevel.Integrity }
	e.is(check(Write{Batch: timed(-5000, -5000, -5000)}, Settings{}), nil)
}

package record

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Builder makes one record batch. The zero value is empty, and has no producer.
type Builder struct {
	// Producer is the idempotent producer of the batch, or nil.
	Producer *Sequence

	records           []byte // encoded
	scratch           []byte
	count             int32
	baseTime, maxTime int64
}

// Sequence is an idempotent producer's identity and the sequence number of a batch's first record.
type Sequence struct {
	ID    int64
	Epoch int16
	First int32
}

// Grow makes room for records of so many bytes.
func (b *Builder) Grow(bytes int) { b.records = slices.Grow(b.records, bytes) }

// Add appends a record with a timestamp in milliseconds. A nil key or value is null.
func (b *Builder) Add(timestamp int64, key, value []byte, headers ...kmsg.Header) {
	if b.count == 0 {
		b.baseTime, b.maxTime = timestamp, timestamp
	}
	b.maxTime = max(b.maxTime, timestamp)
	r := kmsg.Record{TimestampDelta64: timestamp - b.baseTime, OffsetDelta: b.count, Key: key, Value: value, Headers: headers}
	b.scratch = r.AppendTo(b.scratch[:0]) // begins with a one-byte length of 0, which the next line replaces
	b.records = append(binary.AppendVarint(b.records, int64(len(b.scratch)-1)), b.scratch[1:]...)
	b.count++
}

// Batch returns an uncompressed batch of the records. The partition sets its offset and leader epoch.
func (b *Builder) Batch() Batch { return b.frame(b.records, codecNone) }

// Compressed is like Batch, but passes the encoded records through compress.
func (b *Builder) Compressed(compress func(records []byte) (compressed []byte, codec int)) Batch {
	return b.frame(compress(b.records))
}

func (b *Builder) frame(body []byte, codec int) Batch {
	batch := kmsg.RecordBatch{
		Length: int32(BatchHeaderLen - lengthEnd + len(body)), PartitionLeaderEpoch: -1, Magic: 2, Attributes: int16(codec),
		LastOffsetDelta: b.count - 1, FirstTimestamp: b.baseTime, MaxTimestamp: b.maxTime,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: b.count, Records: body,
	}
	if p := b.Producer; p != nil {
		batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = p.ID, p.Epoch, p.First
	}
	out := Batch(batch.AppendTo(make([]byte, 0, BatchHeaderLen+len(body))))
	out.updateCRC()
	return out
}

// Empty returns a batch that holds an offset and no record, as compaction leaves one at the end of a
// log. It lets consumers advance past that offset.
func Empty(offset int64) Batch {
	b := make(Batch, BatchHeaderLen)
	for i := posBaseTime; i < posNumRecords; i++ {
		b[i] = 0xff // -1 for the timestamps, the producer and the sequence
	}
	b[posMagic] = 2
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(-1)
	b.updateLength()
	b.updateCRC()
	return b
}

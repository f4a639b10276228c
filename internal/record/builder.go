package record

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Builder makes one record batch. The zero value is empty, and has no producer.
type Builder struct {
	// Producer makes the batch an idempotent producer's; nil: it has none.
	Producer *Sequence

	records, one []byte
	count        int32
	first, last  int64 // timestamps
}

// Sequence places a batch among those of an idempotent producer.
type Sequence struct {
	ID    int64
	Epoch int16
	First int32
}

// Add appends a record with a timestamp in milliseconds. A nil key or value is null.
func (b *Builder) Add(timestamp int64, key, value []byte, headers ...kmsg.Header) {
	if b.count == 0 {
		b.first, b.last = timestamp, timestamp
	}
	b.last = max(b.last, timestamp)
	r := kmsg.Record{TimestampDelta64: timestamp - b.first, OffsetDelta: b.count, Key: key, Value: value, Headers: headers}
	b.one = r.AppendTo(b.one[:0]) // its length, 0, takes one byte
	b.records = append(binary.AppendVarint(b.records, int64(len(b.one)-1)), b.one[1:]...)
	b.count++
}

// Batch returns the records without compression. Offset and leader epoch are the partition's to set.
func (b *Builder) Batch() Batch { return b.frame(b.records, codecNone) }

// Compressed returns the records as compress makes them, with the codec that it names.
func (b *Builder) Compressed(compress func(records []byte) (packed []byte, codec int)) Batch {
	return b.frame(compress(b.records))
}

func (b *Builder) frame(body []byte, codec int) Batch {
	batch := kmsg.RecordBatch{
		Length: int32(BatchHeaderLen - posLength - 4 + len(body)), PartitionLeaderEpoch: -1, Magic: 2, Attributes: int16(codec),
		LastOffsetDelta: b.count - 1, FirstTimestamp: b.first, MaxTimestamp: b.last,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: b.count, Records: body,
	}
	if p := b.Producer; p != nil {
		batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = p.ID, p.Epoch, p.First
	}
	out := batch.AppendTo(make([]byte, 0, BatchHeaderLen+len(body)))
	binary.BigEndian.PutUint32(out[posCRC:], crc32.Checksum(out[posAttributes:], castagnoli))
	return out
}

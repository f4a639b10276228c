package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Errors for invalid batches. Compare with errors.Is.
var (
	// ErrCorrupt means that a batch has a wrong length, CRC or count, or records that do not decode.
	ErrCorrupt = errors.New("corrupt record batch")
	// ErrInconsistent means that a batch has a correct CRC but invalid content, so sending it again cannot
	// help. It wraps ErrCorrupt.
	ErrInconsistent = fmt.Errorf("%w as its producer sent it", ErrCorrupt)
	// ErrUnsupportedMagic means that a batch has a format other than magic 2.
	ErrUnsupportedMagic = errors.New("unsupported record batch magic")
	// ErrUnknownCodec means that a batch names a codec that Kafka does not define.
	ErrUnknownCodec = errors.New("unknown compression codec")
	// ErrInvalidTimestamp means that a batch has a timestamp that cannot be accepted.
	ErrInvalidTimestamp = errors.New("invalid timestamp")
	// ErrTooLarge means that a batch decompresses to more than the limit.
	ErrTooLarge = errors.New("decompressed batch too large")
)

// The layout of a batch header.
const (
	// BatchHeaderLen is the length of the header of a batch; records follow.
	BatchHeaderLen = 61
	// AssignedLen is the length of the header's prefix that SetBaseOffset and SetLeaderEpoch change.
	AssignedLen = posMagic
	// CRCStart is the position of the first byte that the CRC covers.
	CRCStart = posAttributes

	lengthEnd = 12 // the length field counts the bytes from here on

	posLength        = 8
	posEpoch         = 12
	posMagic         = 16
	posCRC           = 17
	posAttributes    = 21
	posLastDelta     = 23
	posBaseTime      = 27
	posMaxTime       = 35
	posProducerID    = 43
	posProducerEpoch = 51
	posBaseSeq       = 53
	posNumRecords    = 57
	attrCodec        = 0x07
	attrAppendTime   = 0x08
	attrTxn          = 0x10
	attrControl      = 0x20
	attrHorizon      = 0x40
)

// Batch is one encoded record batch. Its header accessors panic on fewer than BatchHeaderLen bytes, so
// pass untrusted bytes through NextBatch or Validate first. They also work on a header alone. Anything
// that reads records or computes the CRC needs the whole batch.
type Batch []byte

// BaseOffset is the offset of the first record.
func (b Batch) BaseOffset() int64 { return int64(binary.BigEndian.Uint64(b)) }

// Length is the batch's length field: its bytes after the first 12.
func (b Batch) Length() int32 { return int32(binary.BigEndian.Uint32(b[posLength:])) }

// Size is the number of bytes of the whole batch, by its length field.
func (b Batch) Size() int64 { return lengthEnd + int64(b.Length()) }

// LeaderEpoch is the epoch of the leader that appended the batch.
func (b Batch) LeaderEpoch() int32 { return int32(binary.BigEndian.Uint32(b[posEpoch:])) }

// Magic is the format version.
func (b Batch) Magic() int8 { return int8(b[posMagic]) }

// CRC is the stored CRC32C of the bytes from Attributes on.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[posCRC:]) }

// ComputeCRC returns the checksum of a whole batch, which equals CRC if the batch is intact.
func (b Batch) ComputeCRC() uint32 { return crc32.Checksum(b[CRCStart:], castagnoli) }

// Attributes has the codec in bits 0 to 2, and flags.
func (b Batch) Attributes() int16 { return int16(binary.BigEndian.Uint16(b[posAttributes:])) }

// LastOffsetDelta is the offset of the last record, relative to BaseOffset.
func (b Batch) LastOffsetDelta() int32 { return int32(binary.BigEndian.Uint32(b[posLastDelta:])) }

// LastOffset is the offset of the last record.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }

// BaseTimestamp is the time in ms that the records' timestamps are relative to. It doubles as the
// delete horizon of a batch that has one.
func (b Batch) BaseTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[posBaseTime:])) }

// MaxTimestamp is the greatest record timestamp in ms, or -1 if all are negative. With LogAppendTime
// it is the time of the append.
func (b Batch) MaxTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[posMaxTime:])) }

// ProducerID is the ID of an idempotent producer, or -1.
func (b Batch) ProducerID() int64 { return int64(binary.BigEndian.Uint64(b[posProducerID:])) }

// ProducerEpoch is the epoch of an idempotent producer, or -1.
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[posProducerEpoch:])) }

// BaseSequence is the first sequence number of an idempotent producer, or -1.
func (b Batch) BaseSequence() int32 { return int32(binary.BigEndian.Uint32(b[posBaseSeq:])) }

// NumRecords is the number of records.
func (b Batch) NumRecords() int32 { return int32(binary.BigEndian.Uint32(b[posNumRecords:])) }

// Codec is the compression: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.
func (b Batch) Codec() int { return int(b.Attributes() & attrCodec) }

// LogAppendTime reports whether MaxTimestamp is the timestamp of every record.
func (b Batch) LogAppendTime() bool { return b.Attributes()&attrAppendTime != 0 }

// Transactional reports whether the batch belongs to a transaction.
func (b Batch) Transactional() bool { return b.Attributes()&attrTxn != 0 }

// Control reports whether the batch holds a transaction marker, not records.
func (b Batch) Control() bool { return b.Attributes()&attrControl != 0 }

// DeleteHorizon returns the time from which compaction may remove the batch's tombstones or its marker
// (KIP-534). ok is false if compaction has not set one.
func (b Batch) DeleteHorizon() (ms int64, ok bool) {
	if b.Attributes()&attrHorizon == 0 {
		return 0, false
	}
	return b.BaseTimestamp(), true
}

// SetBaseOffset changes the base offset, which the CRC does not cover.
func (b Batch) SetBaseOffset(offset int64) { binary.BigEndian.PutUint64(b, uint64(offset)) }

// SetLeaderEpoch changes the leader epoch, which the CRC does not cover.
func (b Batch) SetLeaderEpoch(epoch int32) { binary.BigEndian.PutUint32(b[posEpoch:], uint32(epoch)) }

// SetMaxTimestamp changes the greatest timestamp and, if appendTime, makes it
// the timestamp of every record. It updates the CRC.
func (b Batch) SetMaxTimestamp(ts int64, appendTime bool) {
	attrs := uint16(b.Attributes()) &^ attrAppendTime
	if appendTime {
		attrs |= attrAppendTime
	}
	binary.BigEndian.PutUint16(b[posAttributes:], attrs)
	binary.BigEndian.PutUint64(b[posMaxTime:], uint64(ts))
	b.updateCRC()
}

// setAttributes replaces the attributes and updates the CRC.
func (b Batch) setAttributes(attributes int16) {
	binary.BigEndian.PutUint16(b[posAttributes:], uint16(attributes))
	b.updateCRC()
}

func (b Batch) updateCRC() { binary.BigEndian.PutUint32(b[posCRC:], b.ComputeCRC()) }

func (b Batch) updateLength() { binary.BigEndian.PutUint32(b[posLength:], uint32(len(b)-lengthEnd)) }

// IndexTimestamp is the batch's timestamp for time indexes and retention: MaxTimestamp, or the base
// timestamp if the producer left that unset. It is -1 for a batch without records.
func (b Batch) IndexTimestamp() int64 {
	if b.NumRecords() == 0 {
		return -1
	}
	if b.MaxTimestamp() != -1 || b.Attributes()&(attrAppendTime|attrHorizon) != 0 {
		return b.MaxTimestamp()
	}
	return max(b.BaseTimestamp(), -1)
}

// NextBatch splits the first batch off buf. It checks that the batch is
// complete and has magic 2, nothing else; b and rest are parts of buf.
func NextBatch(buf []byte) (b Batch, rest []byte, err error) {
	if len(buf) <= posMagic {
		return nil, buf, fmt.Errorf("%w: %d bytes are no header", ErrCorrupt, len(buf))
	}
	b = Batch(buf)
	if b.Magic() != 2 {
		return nil, buf, fmt.Errorf("%w: %d", ErrUnsupportedMagic, b.Magic())
	}
	size := b.Size()
	if size < BatchHeaderLen || size > int64(len(buf)) {
		return nil, buf, fmt.Errorf("%w: length %d, have %d bytes", ErrCorrupt, b.Length(), len(buf))
	}
	return b[:size:size], buf[size:], nil
}

// Validate checks the header of a batch as a producer sends it: magic, length, CRC, codec
// and record count. Admit checks the records too.
func (b Batch) Validate() error {
	if len(b) >= BatchHeaderLen && b.LastOffsetDelta() < 0 && b.ComputeCRC() == b.CRC() {
		return fmt.Errorf("%w: last offset delta %d", ErrInconsistent, b.LastOffsetDelta())
	}
	if err := b.ValidateStored(); err != nil {
		return err
	}
	if n, delta := b.NumRecords(), b.LastOffsetDelta(); n < 1 || delta != n-1 {
		return fmt.Errorf("%w: %d records, last offset delta %d", ErrInconsistent, n, delta)
	}
	return nil
}

// ValidateStored is Validate for a batch that may have been compacted: some of its
// records, or all of them, may be missing.
func (b Batch) ValidateStored() error {
	if err := b.CheckFrame(); err != nil {
		return err
	}
	if crc := b.ComputeCRC(); crc != b.CRC() {
		return fmt.Errorf("%w: crc %08x, header says %08x", ErrCorrupt, crc, b.CRC())
	}
	if b.Codec() > codecZstd {
		return fmt.Errorf("%w: %d", ErrUnknownCodec, b.Codec())
	}
	if n, delta := b.NumRecords(), b.LastOffsetDelta(); n < 0 || int64(n) > int64(delta)+1 {
		return fmt.Errorf("%w: %d records, last offset delta %d", ErrInconsistent, n, delta)
	}
	if b.Codec() == codecNone && int64(b.NumRecords())*minRecordLen > int64(len(b)-BatchHeaderLen) {
		return fmt.Errorf("%w: %d records in %d bytes", ErrInconsistent, b.NumRecords(), len(b)-BatchHeaderLen)
	}
	return nil
}

// CheckFrame checks that b is exactly one complete batch of magic 2.
func (b Batch) CheckFrame() error {
	_, rest, err := NextBatch(b)
	if err == nil && len(rest) != 0 {
		err = fmt.Errorf("%w: %d bytes after the batch", ErrCorrupt, len(rest))
	}
	if err == nil && b.LastOffsetDelta() < 0 {
		err = fmt.Errorf("%w: last offset delta %d", ErrCorrupt, b.LastOffsetDelta())
	}
	return err
}

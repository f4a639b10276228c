package record

import (
	"encoding/binary"
	"slices"
)

// Shape is what a reader needs to know of a batch before it copies records out of it.
type Shape struct {
	Unpacked int // bytes of the records of a compressed batch; 0 for an uncompressed one
	Weight   int // of all records; see Record.Weight
	Heaviest int // of one
}

// objectBytes is about what a record or a header takes in memory, besides its bytes.
const objectBytes = 64

// Weight estimates the memory that a copy of the record takes.
func (r Record) Weight() int {
	return objectBytes*(1+r.HeaderCount()) + len(r.Key) + len(r.Value) + len(r.headers)
}

// HeaderCount is the number of the record's headers.
func (r Record) HeaderCount() int {
	count, _ := binary.Varint(r.headers)
	return int(count)
}

// Uncompressed returns a batch that has b's records without compression, if admit agrees, and
// else nil. Reading its records takes no part of the budget for decompression. Its CRC is not
// valid. admit must not block.
func Uncompressed(b Batch, admit func(Shape) bool) (plain Batch, err error) {
	err = b.plain(func(p []byte) error {
		var s Shape
		_ = b.each(p, func(r record) bool { // whoever reads the records is told of an error
			weight := Record{Key: r.key, Value: r.value, headers: r.headers}.Weight()
			s.Weight, s.Heaviest = s.Weight+weight, max(s.Heaviest, weight)
			return true
		})
		if b.Codec() != codecNone {
			s.Unpacked = len(p)
		}
		switch {
		case !admit(s):
		case b.Codec() == codecNone:
			plain = b
		default:
			plain = slices.Concat(b[:BatchHeaderLen], p)
			binary.BigEndian.PutUint32(plain[posLength:], uint32(len(plain)-posLength-4))
			binary.BigEndian.PutUint16(plain[posAttributes:], uint16(b.Attributes())&^attrCodec)
		}
		return nil
	})
	return plain, err
}

// Unpack decompresses the records of a batch with one of Kafka's codecs, within the process's
// budget. More than limit bytes are an ErrTooLarge.
func Unpack(codec int, data []byte, limit int) ([]byte, error) {
	u, err := unpack(packed{codec: codec, data: data}, limit)
	if err != nil {
		return nil, err
	}
	defer u.release()
	return slices.Clone(u.bytes()), nil
}

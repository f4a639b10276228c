package record

import (
	"encoding/binary"
	"slices"
)

// Compression is a topic's compression.type. The zero value keeps batches as they are.
type Compression uint8

// compressions are the names of Compression's values. After the first they are in the order of the codecs.
var compressions = []string{"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"}

// CompressionNamed parses a value of compression.type. An unknown name yields the zero value.
func CompressionNamed(name string) Compression {
	return Compression(max(slices.Index(compressions, name), 0))
}

// xerialHeader is the snappy stream header that Kafka writes: version 1, compatible with version 1.
var xerialHeader = slices.Concat(xerialMagic, []byte{0, 0, 0, 1, 0, 0, 0, 1})

// Recompress returns a copy of b with the given compression, or b itself if it needs no change. Admit
// must have accepted b.
func (b Batch) Recompress(to Compression) (Batch, error) {
	codec := int(to) - 1
	if to == 0 || codec == b.Codec() {
		return b, nil
	}
	out := slices.Clone(b[:BatchHeaderLen])
	if err := b.withBody(func(records []byte) (err error) {
		out, err = appendCompressed(out, codec, records, xerialHeader)
		return err
	}); err != nil {
		return nil, err
	}
	out.updateLength()
	binary.BigEndian.PutUint16(out[posAttributes:], uint16(b.Attributes())&^attrCodec|uint16(codec))
	out.updateCRC()
	return out, nil
}

package record

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// Compression is a topic's compression.type. The zero value keeps batches as they are.
type Compression uint8

// compressions are the names of Compression's values. After the first they are in the order of the codecs.
var compressions = []string{"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"}

// CompressionNamed returns the zero value for a name that it does not know.
func CompressionNamed(name string) Compression {
	return Compression(max(slices.Index(compressions, name), 0))
}

// javaSnappy is the stream header that Kafka writes: version 1, compatible with version 1.
var javaSnappy = slices.Concat(xerial, []byte{0, 0, 0, 1, 0, 0, 0, 1})

// Recompress returns a batch that Admit has accepted in the given compression: b itself if it has
// that already, and otherwise a copy.
func (b Batch) Recompress(to Compression) (Batch, error) {
	codec := int(to) - 1
	if to == 0 || codec == b.Codec() {
		return b, nil
	}
	out := slices.Clone(b[:BatchHeaderLen])
	if err := b.decoded(func(records []byte) (err error) {
		out, err = appendCompressed(out, codec, records, javaSnappy)
		return err
	}); err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint32(out[posLength:], uint32(len(out)-batchPrefix))
	binary.BigEndian.PutUint16(out[posAttributes:], uint16(b.Attributes())&^attrCodec|uint16(codec))
	binary.BigEndian.PutUint32(out[posCRC:], crc32.Checksum(out[posAttributes:], castagnoli))
	return out, nil
}

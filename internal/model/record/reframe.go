package record

import (
	"fmt"
	"slices"
)

// ErrCompression is the ErrInconsistent of a batch that some Kafka client could not decompress.
var ErrCompression = fmt.Errorf("%w", ErrInconsistent)

// Reframe returns a copy of b whose records are compressed again, as one stream of the same codec. It
// reads what a Kafka broker accepts although some clients cannot: several gzip members or snappy
// streams, bytes after the end of gzip or lz4 data, and a wrong lz4 content size. Admit must have
// returned ErrCompression for b, and has yet to check the copy.
func (b Batch) Reframe() (Batch, error) {
	u, err := unpackProduced(compressed{codec: b.Codec(), data: b[BatchHeaderLen:], strict: true, looseFraming: true}, MaxUnpackedBytes)
	if err != nil {
		return nil, err
	}
	defer u.release()
	var out Batch
	if out, err = appendCompressed(slices.Clone(b[:BatchHeaderLen]), b.Codec(), u.bytes(), xerialHeader); err != nil {
		return nil, err
	}
	out.updateLength()
	out.updateCRC()
	return out, nil
}

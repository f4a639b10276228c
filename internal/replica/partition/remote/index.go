package remote

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/raftsman/raftsman/internal/model/record"
)

// ChunkBytes is the most that a chunk has, unless it is a single batch.
const ChunkBytes = 4 << 20

// A Chunk is the unit of a download: whole batches with one checksum, which also covers their offsets.
type Chunk struct {
	Extent
	CRC uint32
}

// Index is the content of an index object. Its Segment has its checksum. Integers are big endian:
//
//	header   "RSRX" | u32 version (1) | u32 chunks | u32 aborted | u32 earlier
//	chunk    i64 next offset | i64 bytes | i64 greatest timestamp | u32 crc32c
//	aborted  i64 producer | i64 first offset | i64 marker's offset
//	earlier  i64 base | u64 id | i64 next offset | i64 bytes | i64 greatest timestamp | u32 index bytes | u32 index crc32c
type Index struct {
	Chunks  []Chunk
	Aborted []record.Aborted // the transactions that overlap the segment, in the order of their markers
	Earlier []Segment        // of the run, oldest first
}

type indexHeader struct {
	Format                   [8]byte
	Chunks, Aborted, Earlier uint32
}

const indexFormat = "RSRX\x00\x00\x00\x01"

// Encoded sizes.
const headerLen, chunkLen, abortedLen, segmentLen = 20, 28, 24, 48

// ErrCorrupt says that bytes differ from those that were recorded.
var ErrCorrupt = errors.New("corrupt")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the checksum of an index object or a chunk.
func Checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// Encode returns the index object.
func (x Index) Encode() (b []byte) {
	h := indexHeader{[8]byte([]byte(indexFormat)), uint32(len(x.Chunks)), uint32(len(x.Aborted)), uint32(len(x.Earlier))}
	for _, part := range []any{h, x.Chunks, x.Aborted, x.Earlier} {
		b, _ = binary.Append(b, binary.BigEndian, part) // all have fixed sizes
	}
	return b
}

// DecodeIndex verifies and decodes a segment's index object.
func DecodeIndex(s Segment, b []byte) (Index, error) {
	if crc := Checksum(b); len(b) != int(s.IndexBytes) || crc != s.IndexCRC {
		return Index{}, fmt.Errorf("%w: %d bytes with crc32c %08x, expected %d with %08x", ErrCorrupt, len(b), crc, s.IndexBytes, s.IndexCRC)
	}
	x, err := decodeIndex(b)
	if err == nil && !x.covers(s) {
		return Index{}, fmt.Errorf("%w: its chunks do not match the segment", ErrCorrupt)
	}
	return x, err
}

// DescribeIndex decodes an index object that was found by listing, and derives its Segment. It checks
// only that the object is consistent: see State.Signed.
func DescribeIndex(n Name, b []byte) (s Segment, x Index, ok bool) {
	x, err := decodeIndex(b)
	s = Segment{n, Extent{Next: n.Base, MaxTimestamp: -1}, uint32(len(b)), Checksum(b)}
	for _, c := range x.Chunks {
		s.Extent = s.join(c.Extent)
	}
	ok, next := err == nil && s.Bytes > 0 && x.covers(s), n.Base
	for _, e := range slices.Backward(x.Earlier) {
		ok, next = ok && e.Next == next && e.Base < next && e.Bytes > 0, e.Base
	}
	return s, x, ok
}

func decodeIndex(b []byte) (Index, error) {
	var h indexHeader
	at, err := binary.Decode(b, binary.BigEndian, &h)
	if err != nil || string(h.Format[:]) != indexFormat {
		return Index{}, errors.New("this binary does not support the format of the index: run a newer one")
	}
	if int64(len(b)) != headerLen+chunkLen*int64(h.Chunks)+abortedLen*int64(h.Aborted)+segmentLen*int64(h.Earlier) {
		return Index{}, fmt.Errorf("%w: its header does not match its length", ErrCorrupt)
	}
	x := Index{make([]Chunk, h.Chunks), make([]record.Aborted, h.Aborted), make([]Segment, h.Earlier)}
	for _, part := range []any{x.Chunks, x.Aborted, x.Earlier} {
		n, _ := binary.Decode(b[at:], binary.BigEndian, part) // the length was checked
		at += n
	}
	return x, nil
}

func (x Index) covers(s Segment) bool {
	sum := Extent{Next: s.Base}
	for _, c := range x.Chunks {
		if c.Next <= sum.Next || c.Bytes <= 0 || c.Bytes > s.Bytes-sum.Bytes {
			return false
		}
		sum = sum.join(c.Extent)
	}
	return sum.Next == s.Next && sum.Bytes == s.Bytes
}

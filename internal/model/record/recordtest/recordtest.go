// Package recordtest encodes record batches for tests. It shares no code with package record, so
// that a mistake in that package's encoders cannot hide one in its decoders.
package recordtest

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka's compression codecs.
const (
	None = iota
	Gzip
	Snappy
	LZ4
	Zstd
	NumCodecs

	// XerialSnappy is Snappy in the Java client's framing. A header stores only the low three bits.
	XerialSnappy = 8 | Snappy
)

// Record is one record of a batch. A nil Key or Value is null. Encode ignores Offset.
type Record struct {
	Offset, Timestamp int64
	Key, Value        []byte
}

// Frame puts a header with a valid length and CRC before body, which need not hold count records.
func Frame(codec int, body []byte, count int, baseTime, maxTime int64) []byte {
	batch := kmsg.RecordBatch{
		Length: int32(49 + len(body)), Magic: 2, Attributes: int16(codec & 7), LastOffsetDelta: int32(count - 1),
		FirstTimestamp: baseTime, MaxTimestamp: maxTime, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: int32(count), Records: body,
	}
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return slices.Clip(b)
}

// Encode returns a batch as a producer sends it, at offset 0. Each record gets one header.
func Encode(t testing.TB, codec int, recs []Record) []byte {
	t.Helper()
	base, top := recs[0].Timestamp, recs[0].Timestamp
	for _, r := range recs {
		top = max(top, r.Timestamp)
	}
	var body []byte
	for i, r := range recs {
		p := []byte{0}
		p = binary.AppendVarint(p, r.Timestamp-base)
		p = binary.AppendVarint(p, int64(i))
		p = appendField(p, r.Key)
		p = appendField(p, r.Value)
		p = binary.AppendVarint(p, 1)
		p = appendField(p, []byte("h"))
		p = appendField(p, nil)
		body = append(binary.AppendVarint(body, int64(len(p))), p...)
	}
	return Frame(codec, Compress(t, codec, body), len(recs), base, max(top, base))
}

func appendField(p, v []byte) []byte {
	if v == nil {
		return binary.AppendVarint(p, -1)
	}
	return append(binary.AppendVarint(p, int64(len(v))), v...)
}

// zstdEncoder is shared: a new one allocates megabytes.
var zstdEncoder = sync.OnceValue(func() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return e
})

// Compress compresses body with a codec.
func Compress(t testing.TB, codec int, body []byte) []byte {
	var out bytes.Buffer
	var w io.WriteCloser
	switch codec {
	case None:
		return body
	case Snappy:
		return snappy.Encode(nil, body)
	case XerialSnappy:
		p := append([]byte("\x82SNAPPY\x00"), 0, 0, 0, 1, 0, 0, 0, 1)
		for len(body) > 0 {
			n := min(len(body), 100)
			block := snappy.Encode(nil, body[:n])
			p = append(binary.BigEndian.AppendUint32(p, uint32(len(block))), block...)
			body = body[n:]
		}
		return p
	case Gzip:
		w = gzip.NewWriter(&out)
	case LZ4:
		z := lz4.NewWriter(&out)
		if err := z.Apply(lz4.BlockSizeOption(lz4.Block64Kb)); err != nil {
			t.Fatal(err)
		}
		w = z
	case Zstd:
		return zstdEncoder().EncodeAll(body, nil)
	}
	if _, err := w.Write(body); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// Random returns 1 to n records with timestamps around now and values of up to valueLen bytes.
func Random(r *rand.Rand, n, valueLen int, now int64) []Record {
	recs := make([]Record, 1+r.IntN(n))
	for i := range recs {
		recs[i].Timestamp = now + int64(r.IntN(40)) - 20
		recs[i].Value = make([]byte, r.IntN(valueLen+1))
		for k := range recs[i].Value {
			recs[i].Value[k] = byte(r.IntN(8))
		}
		if r.IntN(2) == 0 {
			recs[i].Key = []byte{byte(i)}
		}
	}
	return recs
}

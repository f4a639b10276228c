package rpc

import (
	"bytes"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/model/record"
)

var codecOf = map[v1.Compression]kgo.CompressionCodec{
	v1.Compression_COMPRESSION_GZIP: kgo.GzipCompression(), v1.Compression_COMPRESSION_SNAPPY: kgo.SnappyCompression(),
	v1.Compression_COMPRESSION_LZ4: kgo.Lz4Compression(), v1.Compression_COMPRESSION_ZSTD: kgo.ZstdCompression(),
}

// compressors are by codec, and for all goroutines. They take 8 MB, which only
// nodes need, not each command.
var compressors = sync.OnceValue(func() map[v1.Compression]kgo.Compressor {
	all := make(map[v1.Compression]kgo.Compressor)
	for name, codec := range codecOf {
		c, err := kgo.DefaultCompressor(codec)
		if err != nil {
			panic("BUG: compression " + name.String() + ": " + err.Error())
		}
		all[name] = c
	}
	return all
})

// encodeBatch makes one record batch, magic 2. Records without a time get the present
// one here, not before: a request that is sent on must not be larger than it came.
func encodeBatch(records []*v1.Record, compression v1.Compression, p *v1.Producer, at time.Time) []byte {
	var b record.Builder
	if p != nil {
		b.Producer = &record.Sequence{ID: p.Id, Epoch: int16(p.Epoch), First: p.Sequence}
	}
	const framingBytes = 16 // of a record
	size := 0
	for _, r := range records {
		size += framingBytes + len(r.Key) + len(r.GetKeyText()) + len(r.Value) + len(r.GetValueText())
	}
	b.Grow(size)
	now := at.UnixMilli()
	var headers []kmsg.Header
	for _, r := range records {
		headers = headers[:0]
		for _, h := range r.Headers {
			headers = append(headers, kmsg.Header{Key: h.Key, Value: h.Value})
		}
		b.Add(millis(r, now), keyOf(r), valueOf(r), headers...)
	}
	c := compressors()[compression]
	if c == nil {
		return b.Batch()
	}
	return b.Compressed(func(records []byte) ([]byte, int) {
		packed, codec := c.Compress(new(bytes.Buffer), records)
		return packed, int(codec)
	})
}

func millis(r *v1.Record, now int64) int64 {
	if r.Time == nil {
		return now
	}
	return r.Time.AsTime().UnixMilli()
}

// keyOf is nil for no key.
func keyOf(r *v1.Record) []byte {
	if r.KeyText != nil {
		return []byte(*r.KeyText)
	}
	return r.Key
}

func valueOf(r *v1.Record) []byte {
	if r.ValueText != nil {
		return []byte(*r.ValueText)
	}
	return r.Value
}

// checkRecord refuses what can't be written as it is meant.
func checkRecord(i int, r *v1.Record) error {
	switch {
	case r == nil:
		return refuse(connect.CodeInvalidArgument, "record %d is null", i)
	case r.Key != nil && r.KeyText != nil || r.Value != nil && r.ValueText != nil:
		return refuse(connect.CodeInvalidArgument, "record %d has bytes and text for the same thing: send one of them", i)
	case r.Time != nil && r.Time.CheckValid() != nil:
		return refuse(connect.CodeInvalidArgument, "record %d: its time is before the year 1 or after 9999", i)
	}
	return nil
}

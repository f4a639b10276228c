package record

import (
	"bytes"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Every codec gives a batch that all clients can read, and that comes back unchanged. The sizes
// include records that fill whole blocks of lz4 and snappy.
func TestRecompress(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 64<<10 - 11, 3 << 20} {
		r := kmsg.Record{Value: bytes.Repeat([]byte("v"), size)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		header := kmsg.RecordBatch{Magic: 2, NumRecords: 1, ProducerID: 7, FirstSequence: 3, Attributes: attrTxn, Records: r.AppendTo(nil)}
		header.Length = int32(BatchHeaderLen - lengthEnd + len(header.Records))
		plain := Batch(header.AppendTo(nil))
		plain.SetMaxTimestamp(0, false)

		b := plain
		for _, step := range []struct {
			name  string
			codec int
		}{{"gzip", codecGzip}, {"producer", codecGzip}, {"snappy", codecSnappy}, {"lz4", codecLZ4}, {"zstd", codecZstd}, {"uncompressed", codecNone}} {
			var err error
			if b, err = b.Recompress(CompressionNamed(step.name)); err == nil {
				_, err = b.Admit(Rules{MaxTime: math.MaxInt64})
			}
			if err != nil || b.Codec() != step.codec {
				t.Fatalf("%d bytes as %s: %v", size, step.name, err)
			}
		}
		if !bytes.Equal(b, plain) {
			t.Errorf("%d bytes have changed", size)
		}
	}
}

package record

import (
	"fmt"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
)

func BenchmarkValidate(b *testing.B) {
	batch := encode(b, codecNone, slices.Repeat([]rec{{Timestamp: 1000, Value: make([]byte, 1000)}}, 350))
	b.SetBytes(int64(len(batch)))
	b.ReportAllocs()
	for b.Loop() {
		if err := batch.Validate(); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkRecords(b *testing.B) {
	for codec := range recordtest.NumCodecs {
		b.Run(fmt.Sprint("codec", codec), func(b *testing.B) {
			recs := make([]rec, 100)
			for i := range recs {
				recs[i] = rec{Timestamp: 1000, Value: fmt.Appendf(nil, "%01000d", i)}
			}
			batch := encode(b, codec, recs)
			b.ReportAllocs()
			for b.Loop() {
				if err := Records(batch, func(int64, int64, []byte, []byte) bool { return true }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkAdmit(b *testing.B) {
	for codec, name := range CodecNames {
		b.Run(name, func(b *testing.B) {
			batch := thousandRecords(b, codec)
			for b.Loop() {
				if _, err := batch.Admit(anyRecord); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

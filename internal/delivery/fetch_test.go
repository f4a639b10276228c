package delivery

import (
	"bytes"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
)

func TestCursorSelectsBatchesAcrossPieces(t *testing.T) {
	const batches = 4
	var log []byte
	for offset := range int64(batches) {
		log = append(log, record.Empty(offset)...)
	}
	for size := 1; size <= len(log); size++ {
		for selection := range 1 << batches {
			c, want := cursor{pieces: slices.Collect(slices.Chunk(log, size))}, []byte(nil)
			for offset := range int64(batches) {
				b := c.header()
				keep := selection>>b.BaseOffset()&1 == 1
				if c.pass(int(b.Size()), keep); selection>>offset&1 == 1 {
					want = append(want, record.Empty(offset)...)
				}
			}
			if !bytes.Equal(slices.Concat(c.kept...), want) || c.keptBytes != len(want) || len(c.pieces) > 0 {
				t.Fatalf("pieces of %d bytes, selection %04b: kept %x", size, selection, c.kept)
			}
		}
	}
}

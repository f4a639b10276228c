package seglog

import (
	"bytes"
	"errors"
	"math/bits"
	"slices"
	"sync"
)

// A block is a chunk that one view has read from a file. Its buffer is one page, or that doubled up
// to blockBytes.
const (
	blockSizes = 7
	blockBytes = pageSize << (blockSizes - 1)
)

// freeBlocks holds released blocks by size. A pool returns the block that was released last, which
// is probably still in the processor's cache.
var freeBlocks [blockSizes]sync.Pool

// sizeClass returns the index in freeBlocks of the smallest block with room for size bytes.
func sizeClass(size int) int { return bits.Len(uint(size-1) / pageSize) }

// newBlock returns a retained block for size bytes at the file position pos.
func newBlock(pos int64, size int) *chunk {
	class := sizeClass(size)
	c, _ := freeBlocks[class].Get().(*chunk)
	if c == nil {
		c = &chunk{buf: make([]byte, pageSize<<class)}
	}
	c.off = pos
	c.refs.Store(1)
	return c
}

func freeBlock(c *chunk) { freeBlocks[sizeClass(len(c.buf))].Put(c) }

// addFile appends the bytes [pos, end) of the segment's file to the view. After an error, the view
// holds the bytes that precede it. Caching and read-ahead are left to the kernel (ADR 52).
func (v *view) addFile(s *segment, pos, end int64) error {
	if s.firstRead(pos, end) && v.addDirect(s, pos, end) {
		return nil
	}
	for pos < end {
		to := min(end, pos+blockBytes)
		c := newBlock(pos, int(to-pos))
		if err := s.readFile(c.bytes(pos, to), pos); err != nil {
			if damage, ok := errors.AsType[*DamageError](err); ok && damage.Offset > pos {
				v.add(c, pos, damage.Offset)
			} else {
				c.release()
			}
			return err
		}
		v.add(c, pos, to)
		pos = to
	}
	return nil
}

// detachIfSmall replaces the blocks of a finished view by a copy if it has less than a page.
// Otherwise a response with many partitions would hold far more memory than its size.
func (v *view) detachIfSmall() {
	if v.size >= pageSize || !v.fromFile(v.pos, v.end()) {
		return
	}
	own := bytes.Join(v.bufs, nil)
	v.cut(v.pos, v.pos)
	v.bufs, v.size = append(v.bufs, own), len(own)
}

// CopyData returns a Data with a copy of batches from elsewhere. next is the offset after them.
func CopyData(batches []byte, next int64) Data {
	v := newView(0)
	for piece := range slices.Chunk(batches, blockBytes) {
		c := newBlock(v.end(), len(piece))
		v.add(c, v.end(), v.end()+int64(copy(c.buf, piece)))
	}
	v.next = next
	v.detachIfSmall()
	return Data{v: v}
}

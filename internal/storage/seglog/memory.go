package seglog

import (
	"math/bits"
	"sync"
	"unsafe"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// memory is what the tails of a node live in: a fixed
// range of addresses, cut into blocks, some of which are cut into pieces. It is
// touched as it is needed, in huge pages where the system has them.
//
// It is not the garbage collector's. That one lets the heap grow by as much as
// it found in use before it collects again: with hundreds of MiB of tails in it
// each request would be read into memory that nobody has touched for as long, or
// ever. On a virtual machine fresh memory in small pages costs more than all
// that is done with it.
type memory struct {
	block int // its size, a multiple of pageSize

	mu     sync.Mutex
	all    []byte   // nil once closed and given back
	blocks []uint64 // of each block: its free pieces, if it is cut
	piece  []int    // of each block: the size of its pieces; 0 unless it is cut
	free   []int32  // blocks; the one used last is the last
	hint   int      // the block that a piece was taken from last
	next   int      // block, from which on none was used yet
	used   int      // buffers
	closed bool
}

// maxPieces is the most that a block is cut into.
const maxPieces = 64

func newMemory(limit int64, block int) *memory {
	n := int(limit/int64(block)) + 1
	return &memory{block: block, all: mapMemory(n * block), blocks: make([]uint64, n), piece: make([]int, n)}
}

// get returns a block, or a piece of one; size is a multiple of pageSize. It comes from
// the heap when the range is used up: readers may hold buffers that their owner has
// evicted, and a block may be kept for a few pieces of another size.
func (m *memory) get(size int) []byte {
	if buf := m.take(size); buf != nil {
		return buf
	}
	return vfs.AlignedBuffer(size)
}

// take returns nil when the range is used up.
func (m *memory) take(size int) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := -1
	if size < m.block {
		at = m.pieceLocked(size)
	} else if b := m.blockLocked(); b >= 0 {
		at = b * m.block
	}
	if at < 0 {
		return nil
	}
	m.used++
	return m.all[at : at+size : at+size]
}

// blockLocked takes a whole block, -1 if there is none.
func (m *memory) blockLocked() int {
	if n := len(m.free); n > 0 {
		b := m.free[n-1]
		m.free = m.free[:n-1]
		return int(b)
	}
	if m.closed || (m.next+1)*m.block > len(m.all) {
		return -1
	}
	m.next++
	return m.next - 1
}

// pieceLocked takes a piece, and returns where it begins.
func (m *memory) pieceLocked(size int) int {
	for i := range m.next {
		if b := (m.hint + i) % m.next; m.blocks[b] != 0 && m.piece[b] == size {
			return m.cutLocked(b)
		}
	}
	b := m.blockLocked()
	if b < 0 {
		return -1
	}
	m.piece[b], m.blocks[b] = size, m.whole(size)
	return m.cutLocked(b)
}

func (m *memory) cutLocked(b int) int {
	i := bits.TrailingZeros64(m.blocks[b])
	m.blocks[b] &^= 1 << i
	m.hint = b
	return b*m.block + i*m.piece[b]
}

// whole has a bit for each piece of a block.
func (m *memory) whole(piece int) uint64 { return 1<<min(m.block/piece, maxPieces) - 1 }

// put takes a buffer back, whose bytes nobody reads or writes any more.
func (m *memory) put(buf []byte) {
	if len(buf) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	at := uintptr(unsafe.Pointer(unsafe.SliceData(buf))) - uintptr(unsafe.Pointer(unsafe.SliceData(m.all)))
	if at >= uintptr(len(m.all)) {
		return // the heap's
	}
	m.used--
	b := int(at) / m.block
	if piece := m.piece[b]; piece == 0 {
		m.free = append(m.free, int32(b))
	} else {
		m.blocks[b] |= 1 << (int(at) % m.block / piece)
		if m.blocks[b] == m.whole(piece) {
			m.piece[b], m.blocks[b] = 0, 0
			m.free = append(m.free, int32(b))
		}
	}
	m.endLocked()
}

// close gives the memory back to the system, when its last buffer has come back.
func (m *memory) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	m.endLocked()
}

func (m *memory) endLocked() {
	if m.closed && m.used == 0 && m.all != nil {
		unmapMemory(m.all)
		m.all, m.free, m.next = nil, nil, 0
	}
}

package seglog

import (
	"slices"
	"sync"
)

// pooledBuffer is the largest buffer that is kept for reuse.
const pooledBuffer = 4 << 20

var bufferPool = sync.Pool{New: func() any { b := make([]byte, 0, 64<<10); return &b }}

func buffer() *[]byte { return bufferPool.Get().(*[]byte) }

// sizedBuffer is buffer with n bytes of arbitrary content.
func sizedBuffer(n int64) *[]byte {
	b := buffer()
	*b = slices.Grow(*b, int(n))[:n]
	return b
}

func putBuffer(b *[]byte) {
	if cap(*b) > pooledBuffer {
		return
	}
	*b = (*b)[:0]
	bufferPool.Put(b)
}

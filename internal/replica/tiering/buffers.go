package tiering

import (
	"sync"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

type chunkBuffer [remote.ChunkBytes]byte

// freeBuffers saves a sequential reader the page faults of new memory, which cost more than the download.
var freeBuffers = sync.Pool{New: func() any { return new(chunkBuffer) }}

// newBuffer returns memory for a chunk. It wastes at most an eighth.
func newBuffer(bytes int64) []byte {
	if bytes < remote.ChunkBytes/8*7 || bytes > remote.ChunkBytes {
		return make([]byte, bytes)
	}
	return freeBuffers.Get().(*chunkBuffer)[:bytes]
}

// freeBuffer takes a result of newBuffer that nothing uses any more.
func freeBuffer(b []byte) {
	if cap(b) == remote.ChunkBytes {
		freeBuffers.Put((*chunkBuffer)(b[:cap(b)]))
	}
}

package record

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
)

// MaxRecordsBytes bounds what the records of a stored batch may decompress to. It is above
// MaxUnpackedBytes because earlier versions stored larger batches.
const MaxRecordsBytes = 128 << 20

// sizeClasses is the process's memory budget for decompression. A body's decompressed size is unknown
// in advance, so unpack tries each class in turn. Large batches wait only for each other.
var sizeClasses = [...]sizeClass{
	{size: 2 << 20, slots: make(chan struct{}, 2*max(2, runtime.GOMAXPROCS(0)))},
	{size: 16 << 20, slots: make(chan struct{}, 2)},
	{size: MaxRecordsBytes, slots: make(chan struct{}, 1)},
}

// sizeClass lends at most cap(slots) buffers of up to size bytes at a time.
type sizeClass struct {
	size    int
	slots   chan struct{}
	buffers sync.Pool // *[]byte
}

// buffer holds a decompressed body. It occupies a slot of its size class until release.
type buffer struct {
	class *sizeClass
	buf   *[]byte
}

func (u buffer) bytes() []byte { return *u.buf }

func (u buffer) release() {
	u.class.buffers.Put(u.buf)
	<-u.class.slots
}

// acquire waits for a free slot and returns a buffer of at least size bytes.
func (c *sizeClass) acquire(size int) buffer {
	c.slots <- struct{}{}
	buf, _ := c.buffers.Get().(*[]byte)
	if buf == nil || cap(*buf) < size {
		fresh := make([]byte, 0, size)
		buf = &fresh
	}
	return buffer{c, buf}
}

// unpack decompresses at most limit bytes into a buffer that the caller must release. It fails with
// ErrTooLarge, ErrUnknownCodec or a *codecError.
func unpack(src compressed, limit int) (buffer, error) {
	for i := range sizeClasses {
		size := min(sizeClasses[i].size, limit)
		u := sizeClasses[i].acquire(size)
		out, err := src.decompress((*u.buf)[:0:size])
		if err == nil {
			*u.buf = (*u.buf)[:len(out)]
			return u, nil
		}
		u.release()
		if !errors.Is(err, ErrTooLarge) {
			return buffer{}, err
		}
		if size == limit {
			break
		}
	}
	return buffer{}, fmt.Errorf("%w: its records unpack to more than %d MiB, the limit for one batch; send smaller batches", ErrTooLarge, limit>>20)
}

// Unpack decompresses data with one of Kafka's codecs, within the decompression budget, and returns a
// copy. It returns ErrTooLarge for more than limit bytes.
func Unpack(codec int, data []byte, limit int) ([]byte, error) {
	u, err := unpack(compressed{codec: codec, data: data}, limit)
	if err != nil {
		return nil, err
	}
	defer u.release()
	return slices.Clone(u.bytes()), nil
}

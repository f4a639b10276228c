package record

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
)

// MaxRecordsBytes bounds what the records of a stored batch may decompress to. It is above
// MaxUnpackedBytes because earlier versions stored larger batches.
const MaxRecordsBytes = 128 << 20

// The memory budget of decompression, for the whole process. The size of a batch's records
// is not known beforehand, so it is tried in one size class after another. Large batches
// wait only for each other.
var sizeClasses = [...]sizeClass{
	{size: 2 << 20, slots: make(chan struct{}, 2*max(2, runtime.GOMAXPROCS(0)))},
	{size: 16 << 20, slots: make(chan struct{}, 2)},
	{size: MaxRecordsBytes, slots: make(chan struct{}, 1)},
}

type sizeClass struct {
	size    int
	slots   chan struct{}
	buffers sync.Pool // *[]byte
}

// unpacked is decompressed records. It holds a part of the budget until release.
type unpacked struct {
	class *sizeClass
	buf   *[]byte
}

func (u unpacked) bytes() []byte { return *u.buf }

func (u unpacked) release() {
	u.class.buffers.Put(u.buf)
	<-u.class.slots
}

// take waits for a buffer of at least size bytes.
func (c *sizeClass) take(size int) unpacked {
	c.slots <- struct{}{}
	buf, _ := c.buffers.Get().(*[]byte)
	if buf == nil || cap(*buf) < size {
		fresh := make([]byte, 0, size)
		buf = &fresh
	}
	return unpacked{c, buf}
}

// unpack decompresses at most limit bytes. Errors: ErrTooLarge, ErrUnknownCodec, *codecError.
func unpack(src packed, limit int) (unpacked, error) {
	for i := range sizeClasses {
		size := min(sizeClasses[i].size, limit)
		u := sizeClasses[i].take(size)
		out, err := src.decompress((*u.buf)[:0:size])
		if err == nil {
			*u.buf = (*u.buf)[:len(out)]
			return u, nil
		}
		u.release()
		if !errors.Is(err, ErrTooLarge) {
			return unpacked{}, err
		}
		if size == limit {
			break
		}
	}
	return unpacked{}, fmt.Errorf("%w: its records unpack to more than %d MiB, the limit for one batch; send smaller batches", ErrTooLarge, limit>>20)
}

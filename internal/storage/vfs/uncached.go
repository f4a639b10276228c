package vfs

import (
	"io"
	"sync"
)

// directBytes is the most that one direct write takes.
const directBytes = 2 << 20

// directBuffers begin at a page. One that is used again and again stays in the processor's
// caches, which the pages of a large file do not.
var directBuffers = sync.Pool{New: func() any { return (*[directBytes]byte)(AlignedBuffer(directBytes)) }}

// uncached writes to a file around the page cache. Reads and other writes go through it:
// the kernel drops what it has cached of the range of a direct write.
type uncached struct {
	mu      sync.Mutex
	file    File // of OpenDirect; nil: the file system has refused, or it is closed
	refused func(error)
	last    [PageSize]byte
	lastAt  int64 // where last is in the file; -1: nowhere
}

// Uncached implements File. It has to come while the file has the name that it was opened by.
func (f *osFile) Uncached(refused func(error)) {
	direct, err := OpenDirect(OS, f.Name())
	if err != nil {
		refused(err)
		return
	}
	f.uncached = &uncached{file: direct, refused: refused, lastAt: -1}
}

// write writes buffers that end with a page at off. What lies before off in the first page
// is written again, as the page cache would: from the write before, or else read from r.
// Without done the caller has to write them, all of them.
func (u *uncached) write(r io.ReaderAt, bufs [][]byte, off int64) (done bool, err error) {
	if u == nil || (off+length(bufs))%PageSize != 0 {
		return false, nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.file == nil {
		return false, nil
	}
	buf := directBuffers.Get().(*[directBytes]byte)
	defer directBuffers.Put(buf)
	n := int(off % PageSize)
	at := off - int64(n)
	if at == u.lastAt {
		copy(buf[:n], u.last[:])
	} else if _, err := r.ReadAt(buf[:n], at); err != nil {
		return false, nil // beyond the file's end, or the other way meets the error too
	}
	for _, b := range bufs {
		for len(b) > 0 && err == nil {
			k := copy(buf[n:], b)
			if b, n = b[k:], n+k; n == len(buf) {
				err = u.writePages(buf[:], at)
				at, n = at+directBytes, 0
			}
		}
	}
	if n > 0 && err == nil {
		err = u.writePages(buf[:n], at)
	}
	if RefusesDirect(err) {
		u.refused(err)
		_ = u.closeLocked() // nothing was written that is not written again
		return false, nil
	}
	return true, err
}

func (u *uncached) writePages(pages []byte, at int64) error {
	u.lastAt = -1
	if _, err := u.file.WriteAt(pages, at); err != nil {
		return err
	}
	last := len(pages) - PageSize
	u.last, u.lastAt = [PageSize]byte(pages[last:]), at+int64(last)
	return nil
}

// forget is for when the file is changed in another way.
func (u *uncached) forget() {
	if u != nil {
		u.mu.Lock()
		u.lastAt = -1
		u.mu.Unlock()
	}
}

func (u *uncached) close() error {
	if u == nil {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.closeLocked()
}

func (u *uncached) closeLocked() error {
	f := u.file
	if u.file = nil; f == nil {
		return nil
	}
	return f.Close()
}

func length(bufs [][]byte) (n int64) {
	for _, b := range bufs {
		n += int64(len(b))
	}
	return n
}

package seglog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/base/lru"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// handle is a file open for reading that is shared and counted.
type handle struct {
	vfs.File
	refs atomic.Int32
}

func (h *handle) release() {
	if h.refs.Add(-1) == 0 {
		h.Close() // opened for reading: nothing to lose
	}
}

// newHandles bounds the files that a node keeps open for reading.
func newHandles(bound int) *lru.Cache[*segment, *handle] {
	return lru.New[*segment](int64(max(bound, 1)),
		func(h *handle) { h.refs.Add(1) }, func(h *handle) { h.release() })
}

// open returns a retained handle on the segment's file. A file that cannot be opened is corrupt, whatever
// the cause: another replica can serve its records.
func (s *segment) open() (*handle, error) {
	handles := s.log.w.handles
	if h, ok := handles.Get(s); ok {
		return h, nil
	}
	f, err := s.log.fs.Open(s.name)
	if err != nil {
		return nil, s.unreadable(0, err)
	}
	vfs.AdviseSequential(f)
	h := &handle{File: f}
	h.refs.Store(1)
	stored, added := handles.Add(s, h, 1)
	if !added {
		h.release()
	}
	s.log.mu.Lock()
	late := s.gone || s.log.closed()
	s.log.mu.Unlock()
	if late { // or a removed file would stay open
		handles.Remove(s)
	}
	return stored, nil
}

// readFile fills p from the segment's file, which the caller knows to be that long. Any fault of the file is a DamageError.
func (s *segment) readFile(p []byte, off int64) error {
	h, err := s.open()
	if err != nil {
		return err
	}
	defer h.release()
	switch n, err := h.ReadAt(p, off); {
	case n == len(p):
		return nil
	case err == io.EOF:
		return s.damage(off+int64(n), fmt.Sprintf("the file ends here, wanted bytes up to %d", off+int64(len(p))))
	default:
		return s.unreadable(off+int64(n), err)
	}
}

// unreadable reports a failed open or read as corruption. Callers must not take a bad sector or a missing
// file for a fault of their own files, so only other causes are wrapped.
func (s *segment) unreadable(at int64, err error) error {
	if vfs.LacksResources(err) { // a node that stops waits no longer
		return err
	}
	d := s.damage(at, err.Error())
	if errors.Is(err, fs.ErrNotExist) {
		d.Reason = "the file is missing"
	} else if !vfs.Unreadable(err) {
		d.cause = err
	}
	return d
}

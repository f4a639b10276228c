package seglog

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func (s *stager) fill(f vfs.File, info SegmentInfo) error {
	size, err := f.Size()
	if err != nil {
		return err
	}
	if size > info.Bytes {
		size = info.Bytes
		if err := f.Truncate(size); err != nil {
			return err
		}
	}
	// What an earlier call left and has not listed may be in the cache alone: if its fsync
	// has failed, the next one passes those bytes over. So they are written again.
	file := func(p []byte, off int64) (int, error) {
		if n, err := f.ReadAt(p, off); n < len(p) {
			return n, err
		}
		return f.WriteAt(p, off)
	}
	remote := func(p []byte, off int64) (int, error) { return s.fetch(info.Base, p, off) }
	local := func(p []byte, off int64) (int, error) { return s.pin.ReadAt(info.Base, p, off) }

	listed := s.durable[info.key()]
	if listed.Bytes > size {
		listed = SegmentInfo{}
	}
	s.note(listed.Bytes)
	crc, err := s.copy(nil, file, listed.Bytes, size, listed.CRC) // nil: that takes no more room
	if err != nil {
		return err
	}
	fresh := size == 0
	if s.pin != nil && size < info.Bytes {
		if x, ok := s.pin.extent(info.Base); ok && x.seg.generation == info.Generation && x.end <= info.Bytes && x.end > size {
			have := x.end
			fresh = false
			if crc, err = s.copy(f, local, size, have, crc); err != nil {
				return err
			}
			size = have
		}
	}
	if crc, err = s.copy(f, remote, size, info.Bytes, crc); err != nil {
		return err
	}
	if crc != info.CRC && !fresh {
		if err := f.Truncate(0); err != nil {
			return err
		}
		if crc, err = s.copy(f, remote, 0, info.Bytes, 0); err != nil {
			return err
		}
	}
	if crc != info.CRC {
		// Nothing of it may be taken for a good beginning next time.
		reason := fmt.Sprintf("fetched bytes have crc32c %08x, expected %08x", crc, info.CRC)
		return errors.Join(&DamageError{File: f.Name(), Reason: reason}, f.Truncate(0))
	}
	return nil
}

// copy reads [from, to) and writes it to dst, if that is not nil. It returns
// the CRC32C extended by those bytes.
func (s *stager) copy(dst vfs.File, read func(p []byte, off int64) (int, error), from, to int64, crc uint32) (uint32, error) {
	for from < to {
		p := s.buf[:min(int64(len(s.buf)), to-from)]
		n, err := read(p, from)
		if n < 0 || n > len(p) {
			return crc, fmt.Errorf("read at %d: %d of %d bytes", from, n, len(p))
		}
		if n > 0 && dst != nil {
			write := func() error { _, err := dst.WriteAt(p[:n], from); return err }
			if err := s.ledger.Spend(int64(n), write); err != nil {
				return crc, err
			}
		}
		crc = crc32.Update(crc, castagnoli, p[:n])
		from += int64(n)
		s.note(int64(n))
		if n < len(p) && err == nil && n == 0 {
			err = io.ErrNoProgress
		}
		if err != nil && from < to {
			return crc, fmt.Errorf("read at %d: %w", from, err)
		}
	}
	return crc, nil
}

// maxUnsynced is how many bytes a steadyFile leaves in the page cache.
const maxUnsynced = 8 << 20

// A steadyFile syncs as it is written. One sync of a whole segment would stall the write-ahead log, however
// low the rate of the transfer is.
type steadyFile struct {
	vfs.File
	unsynced int
}

func (f *steadyFile) WriteAt(p []byte, off int64) (int, error) {
	if f.unsynced >= maxUnsynced {
		if err := f.Sync(); err != nil {
			return 0, err
		}
		f.unsynced = 0
	}
	f.unsynced += len(p)
	return f.File.WriteAt(p, off)
}

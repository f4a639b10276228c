package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"syscall"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// ErrPromised, with an ENOSPC, says that there will be room when other stagings have
// ended: what was fetched can stay.
var ErrPromised = errors.New("others have been promised the space")

// room is what the stagings of a node share: the space on its disk.
type room struct {
	least int64 // WriterOptions.MinFree

	mu       sync.Mutex
	promised int64 // bytes that stagings under way have still to write
}

// take promises bytes of the disk to a staging, or returns an ENOSPC. One that lacks
// little may have half of what is to stay free: a replica that has fetched nearly all
// would begin anew else. One whose installation frees at least as much may have more: it
// is what helps a disk that is nearly full.
func (r *room) take(fsys vfs.FS, dir string, bytes, frees int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	least := max(r.least, 0)
	if frees >= bytes {
		least /= 4
	} else if bytes <= least/4 {
		least /= 2
	}
	if free, err := fsys.Free(dir); err == nil {
		left := int64(min(free, 1<<62)) - least
		if left-r.promised < bytes {
			err := fmt.Errorf("%d bytes are missing; %d are free, of which others are fetching segments for %d, and %d are to stay free: %w",
				bytes, free, r.promised, least, syscall.ENOSPC)
			if left >= bytes {
				err = fmt.Errorf("%w: %w", ErrPromised, err)
			}
			return err
		}
	}
	r.promised += bytes
	return nil
}

func (r *room) change(by int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.promised += by
}

// takeRoom returns an ENOSPC if the disk has no space for what is missing.
func (s *stager) takeRoom(st State) error {
	missing := int64(0)
	for _, info := range st.Segments {
		if s.pin.keeps(info) {
			continue
		}
		have, err := s.fs.Stat(vfs.Join(s.dir, info.FileName()))
		switch {
		case err == nil:
			missing += max(info.Bytes-have.Size(), 0)
		case errors.Is(err, fs.ErrNotExist):
			missing += info.Bytes
		default:
			return err
		}
		if missing < 0 { // no disk holds what this manifest names
			missing = math.MaxInt64
			break
		}
	}
	if missing == 0 {
		return nil
	}
	err := s.room.take(s.fs, s.dir, missing, s.pin.frees(st))
	if err == nil {
		s.promised = missing
	}
	return err
}

// giveRoom gives back what was promised: it was written, or won't be.
func (s *stager) giveRoom(bytes int64) {
	if s.room == nil {
		return
	}
	bytes = min(bytes, s.promised)
	s.promised -= bytes
	s.room.change(-bytes)
}

// again promises what a segment takes that is fetched anew: its truncation has freed it.
func (s *stager) again(bytes int64) {
	if s.room == nil {
		return
	}
	s.promised += bytes
	s.room.change(bytes)
}

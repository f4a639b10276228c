package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A LostFile is a segment whose file is missing, or shorter than what was written to it.
type LostFile struct {
	Segment int64 // base offset
	Err     *DamageError
}

// CheckFiles looks each segment up by name, because an open descriptor hides a deletion. It writes a deleted
// file again if that is still open. It returns the other lost ones, which Mend can repair, and how many it
// has looked up. If the log would go on writing to a lost file, or has lost its directory, it fails with
// vfs.ErrLost as it does after a failed write.
func (l *Log) CheckFiles() (lost []LostFile, checked int) {
	defer l.tell()
	l.mu.Lock()
	segs := slices.DeleteFunc(slices.Clone(l.segs), func(s *segment) bool { return s.written == 0 })
	l.mu.Unlock()
	for _, s := range segs {
		if s.checkFile() == nil {
			continue
		}
		if err := l.confirmLoss(s); err != nil {
			lost = append(lost, LostFile{s.base, err})
		}
	}
	return lost, len(segs)
}

func (s *segment) checkFile() *DamageError {
	l := s.log
	l.mu.Lock()
	written := s.written
	l.mu.Unlock()
	info, err := l.fs.Stat(s.name)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case s.obsolete || l.closed():
		return nil
	case vfs.Missing(err):
		return s.damage(0, "the file is missing")
	case err == nil && info.Size() < written:
		return s.damage(info.Size(), fmt.Sprintf("the file ends here, wanted bytes up to %d", written))
	}
	return nil
}

// confirmLoss repeats checkFile while no repair can exchange the file.
func (l *Log) confirmLoss(s *segment) *DamageError {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.wmu.Lock()
	defer l.wmu.Unlock()
	damage := s.checkFile()
	if damage == nil {
		return nil
	}
	defer l.w.handles.Remove(s)
	if s.rescue() == nil {
		l.logger.Error("a segment file was deleted; restored it from its open descriptor", "do", "keep other programs out of the data directory", "file", s.name)
		return nil
	}
	_, err := l.fs.Stat(l.dir)
	fatal := vfs.Missing(err)
	if s.file != nil && !fatal {
		size, err := s.file.Size()
		fatal = err != nil || size != damage.Offset // otherwise the open file itself was truncated
	}
	if fatal {
		l.kill(fmt.Errorf("segment %s %w; restart the node, which then fetches it from another replica", s.name, vfs.ErrLost))
	}
	return damage
}

// rescue copies a deleted file back from an open descriptor, which may be the last copy of its records. It
// overwrites nothing. wmu and syncMu are held.
func (s *segment) rescue() error {
	l, from := s.log, s.file
	if from == nil {
		h, open := l.w.handles.Get(s)
		if !open {
			return fs.ErrNotExist
		}
		defer h.release()
		from = h
	}
	if err := l.w.ledger.Fits(s.written); err != nil {
		return err
	}
	to, err := l.fs.Create(s.name)
	if err != nil {
		return err
	}
	if err := errors.Join(copyBytes(to, from, s.written), to.Sync(), to.Close(), l.fs.SyncDir(l.dir)); err != nil {
		return errors.Join(err, l.fs.Remove(s.name))
	}
	return s.closeFiles()
}

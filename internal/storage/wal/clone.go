package wal

import (
	"errors"
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Whoever applies a large entry may share its blocks instead of writing the bytes again. DESIGN.md has the rules.

// cloning says which parts of entries are cloned.
type cloning struct {
	smallest atomic.Int64 // the file system's vfs.SmallestClone; 0 if it cannot clone
	least    atomic.Int64 // the size from which parts are cloned at present; 0: none are
}

// CanClone reports whether the log's file system can share blocks.
func (l *Log) CanClone() bool { return l.cloning.smallest.Load() > 0 }

// clonesLocked reports whether blocks are being shared. A disk that is nearly full needs files that it can recycle.
func (l *Log) clonesLocked() bool {
	return l.cloning.least.Load() > 0 && l.cloning.smallest.Load() > 0 && !l.tight && !l.closed
}

// An Extent is the place of durable bytes of an entry. It does not keep their file.
type Extent struct {
	log    *Log
	seq    uint64
	offset int64
}

// Locate returns the place of a part of an entry's data, which has size bytes and begins after skip, if the log
// wants that part cloned. Otherwise it returns nil.
func (g *Group) Locate(index, term uint64, skip, size int) *Extent {
	l := g.log
	if least := l.cloning.least.Load(); least == 0 || int64(size) < least {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.clonesLocked() || index < g.first || index > g.lastLocked() {
		return nil
	}
	s := g.slots[index-g.first]
	if s.term != term || s.seq == aheadSeq || frameHead+skip+size > int(s.size) {
		return nil
	}
	return &Extent{log: l, seq: s.seq, offset: int64(s.off) + frameHead + int64(skip)}
}

// Offset returns where the extent begins in its file.
func (e *Extent) Offset() int64 { return e.offset }

// CloneTo has target share whole pages of the extent, which begin after skip, at the offset at. It returns false if
// the caller has to write them, for whatever reason. A failing disk then fails that write too.
func (e *Extent) CloneTo(target vfs.File, at, skip, bytes int64) bool {
	l := e.log
	l.mu.Lock()
	if !l.clonesLocked() || e.seq < l.files[0].seq {
		l.mu.Unlock()
		return false
	}
	f := l.fileLocked(e.seq)
	f.readers++
	l.mu.Unlock()
	defer l.unpin(f)

	err := vfs.CloneRange(target, unwrapped(f.file), e.offset+skip, at, bytes)
	if errors.Is(err, errors.ErrUnsupported) {
		if l.cloning.smallest.Swap(0) > 0 {
			l.opts.Logger.Info("segments cannot share blocks with the write-ahead log, so large batches are written twice", "err", err)
		}
		return false
	}
	l.mu.Lock()
	f.shared = true // also after an error, which may have left a part shared
	l.mu.Unlock()
	if err != nil {
		l.opts.Logger.Debug("cannot clone a batch, writing it instead", "err", err)
		return false
	}
	l.metrics.clonedBytes.Add(float64(bytes))
	return true
}

// unwrapped returns a file of the log as the file system has opened it.
func unwrapped(f vfs.File) vfs.File { return f.(patientFile).File }

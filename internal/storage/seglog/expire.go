package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Segments are normally removed after a manifest that does not name them, but a full disk has no room for
// a manifest. A start marker needs none: its name says that the log starts no earlier than at that offset,
// whatever the manifest says. Its content means nothing. It holds for one life of the log (rewind.go).

const startSuffix = ".start"

func startMarker(dir string, start segmentKey) string {
	return vfs.Join(dir, start.fileName(startSuffix))
}

// readStartMarkers returns a directory's start markers.
func readStartMarkers(fsys vfs.FS, dir string) (starts []segmentKey, err error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		digits, isMarker := strings.CutSuffix(name, startSuffix)
		if start, _, ok := parseName(digits + logSuffix); isMarker && ok {
			starts = append(starts, start)
		}
	}
	return starts, err
}

func createStartMarker(fsys vfs.FS, dir string, start segmentKey) error {
	f, err := fsys.Create(startMarker(dir, start))
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// sealedEnd returns the offset below which all segments are sealed.
func (st State) sealedEnd() int64 {
	if n := len(st.Segments); n > 0 && !st.Sealed {
		return st.Segments[n-1].Base
	}
	return st.Next
}

// withStartMarkers returns st without the sealed segments below the markers.
func (st State) withStartMarkers(starts []segmentKey) State {
	for _, start := range starts {
		if LifeOf(start.generation) != st.Life() {
			continue
		}
		st.Start = max(st.Start, min(start.base, st.sealedEnd()))
		for len(st.Segments) > 0 && st.Segments[0].LastOffset < st.Start {
			st.Segments = st.Segments[1:]
		}
	}
	return st
}

// RemoveExpired removes segments below start, which must be a committed log start of that life, without waiting for a
// manifest. It needs no free space, and does not wait for an Append, which may be waiting for space. The
// segment that is active in the last durable manifest stays, with all later ones, because replay continues it.
func (l *Log) RemoveExpired(life, start int64) error {
	defer l.tell()
	if err := l.markExpired(life, start); err != nil {
		return fmt.Errorf("remove expired segments in %s: %w", l.dir, err)
	}
	return l.reap()
}

func (l *Log) markExpired(life, start int64) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if err := l.alive(); err != nil || life != l.Life() {
		return err
	}
	l.mu.Lock()
	start = min(start, l.durableSealed)
	if n := len(l.segs); n > 0 {
		start = min(start, l.segs[n-1].base) // an Append may be looking at the last one
	}
	expired := slices.DeleteFunc(slices.Concat(l.stale, l.segs), func(s *segment) bool { return s.doomed || !s.sealed || s.last >= start })
	l.mu.Unlock()
	if len(expired) == 0 {
		return nil
	}
	err := createStartMarker(l.fs, l.dir, l.keyAt(start))
	if errors.Is(err, syscall.ENOSPC) { // not even an empty file fits; an index can be rebuilt
		err = l.fs.Rename(expired[0].indexPath(), startMarker(l.dir, l.keyAt(start)))
	}
	if err != nil {
		return err
	}
	if err := l.fs.SyncDir(l.dir); err != nil {
		return l.failSync(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.startMarkers = append(l.startMarkers, l.keyAt(start))
	l.start = max(l.start, start)
	for _, s := range expired {
		if !s.obsolete {
			l.stale = append(l.stale, s)
		}
		s.obsolete, s.doomed = true, true
	}
	l.segs = slices.DeleteFunc(slices.Clone(l.segs), func(s *segment) bool { return s.obsolete })
	return nil
}

// noteDurable records the State of a durable manifest, and removes the start markers that it covers.
func (l *Log) noteDurable(st State) (err error) {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if l.closed() {
		return nil
	}
	if st.Life() == l.Life() {
		l.durableSealed = st.sealedEnd()
	}
	l.startMarkers = slices.DeleteFunc(l.startMarkers, func(start segmentKey) bool {
		life := LifeOf(start.generation)
		covered := life < st.Life() || life == st.Life() && start.base <= st.Start
		if covered {
			err = errors.Join(err, removeFile(l.fs, startMarker(l.dir, start)))
		}
		return covered
	})
	return err
}

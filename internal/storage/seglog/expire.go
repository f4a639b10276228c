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

// continuedBy returns the offsets and size of s, which may be zero, and rest together.
func (s SegmentInfo) continuedBy(rest SegmentInfo) SegmentInfo {
	if s.Bytes == 0 {
		s.Base = rest.Base
	}
	return SegmentInfo{Base: s.Base, Bytes: s.Bytes + rest.Bytes, LastOffset: rest.LastOffset}
}

// withStartMarkers returns st without the segments below the markers.
func (st State) withStartMarkers(markers []segmentKey) State {
	for _, marker := range markers {
		if LifeOf(marker.generation) != st.Life() {
			continue
		}
		start := marker.base
		if n := len(st.Segments); n > 0 && !st.Sealed && start >= st.Next {
			st.Removed, st.Segments = st.Removed.continuedBy(st.Segments[n-1]), nil
		}
		st.Start = max(st.Start, min(start, st.sealedEnd()))
		for len(st.Segments) > 0 && st.Segments[0].LastOffset < st.Start {
			st.Segments = st.Segments[1:]
		}
	}
	return st
}

// RemoveExpired removes segments below start, which must be a committed log start of that life, without waiting for a
// manifest. It needs no free space, and does not wait for an Append, which may be waiting for space. The
// segment that is active in the last durable manifest stays, with all later ones, because replay continues it.
func (l *Log) RemoveExpired(life, start int64) error { return l.removeExpired(life, start, false) }

// RemoveAllExpired is RemoveExpired that also removes the active segment if the whole log lies below start.
// start must not be inside a segment that the other replicas keep. Earlier releases cannot open the result.
func (l *Log) RemoveAllExpired(life, start int64) error { return l.removeExpired(life, start, true) }

func (l *Log) removeExpired(life, start int64, all bool) error {
	defer l.tell()
	if err := l.markExpired(life, start, all); err != nil {
		return fmt.Errorf("remove expired segments in %s: %w", l.dir, err)
	}
	return l.reap()
}

func (l *Log) markExpired(life, start int64, all bool) error {
	if all = all && l.appendMu.TryLock(); all {
		defer l.appendMu.Unlock()
	}
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if err := l.alive(); err != nil || life != l.Life() {
		return err
	}
	l.mu.Lock()
	if all = all && start >= l.next; all {
		start = l.next
	} else if start = min(start, l.durableSealed); len(l.segs) > 0 {
		start = min(start, l.segs[len(l.segs)-1].base) // an Append may be looking at the last one
	}
	expired := slices.DeleteFunc(slices.Concat(l.stale, l.segs), func(s *segment) bool {
		return s.doomed || !s.sealed && !all || s.last >= start || LifeOf(s.generation) != life // which the marker does not cover
	})
	if !slices.ContainsFunc(expired, func(s *segment) bool { return s.written > 0 }) {
		l.mu.Unlock()
		return nil // there may be no directory for a marker
	}
	l.mu.Unlock()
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
	if all {
		l.removed = l.activeInfoLocked()
	}
	for _, s := range expired {
		l.sealLocked(s)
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

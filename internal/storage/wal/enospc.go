package wal

import (
	"errors"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A file system that copies on write, as btrfs and ZFS do, may have no room for a write
// even where a file's blocks are all there. Nothing is broken then, and nobody relies on
// what was written before its fsync: so the write is tried again, in the same place, until
// there is room. Whoever waits for the log waits, and LastSync shows it, as with a disk
// that hangs. An fsync is never tried again.

// patientFS has writes and renames wait for room while the log is open.
type patientFS struct {
	vfs.FS
	log *Log
}

type patientFile struct {
	vfs.File
	log *Log
}

func (p patientFS) OpenWrite(name string) (vfs.File, error) { return p.file(p.FS.OpenWrite(name)) }
func (p patientFS) Create(name string) (vfs.File, error)    { return p.file(p.FS.Create(name)) }

func (p patientFS) file(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	f.Uncached(p.log.cached) // as all that the log writes to
	return patientFile{f, p.log}, nil
}

// cached says once that files can't be written around the page cache.
func (l *Log) cached(why error) {
	l.toldCached.Do(func() {
		l.opts.Logger.Warn("the write-ahead log uses the page cache instead of direct writes", "err", why)
	})
}

func (p patientFS) Rename(oldName, newName string) error {
	return p.log.untilRoom(func() error { return p.FS.Rename(oldName, newName) })
}

func (p patientFile) WriteAt(b []byte, off int64) (n int, err error) {
	err = p.log.untilRoom(func() error { n, err = p.File.WriteAt(b, off); return err })
	return n, err
}

func (p patientFile) WriteVAt(bufs [][]byte, off int64) (n int64, err error) {
	err = p.log.untilRoom(func() error { n, err = p.File.WriteVAt(bufs, off); return err })
	return n, err
}

func (p patientFS) SyncDir(dir string) error {
	defer p.log.progressed()
	return p.FS.SyncDir(dir)
}

func (p patientFile) Sync() error {
	defer p.log.progressed()
	return p.File.Sync()
}

// Preallocate goes in steps, each of which shows that the disk works.
func (p patientFile) Preallocate(size int64) error {
	step := max(minBatch, size/64/pageSize*pageSize)
	for end := int64(0); end < size; {
		end = min(end+step, size)
		if err := p.File.Preallocate(end); err != nil {
			return err
		}
		if p.log.progressed(); end < size && p.log.unhurried() {
			p.log.opts.Scheduler.Upkeep(step)
		}
	}
	return nil
}

// unhurried says whether the log is running, and has most of its current file left.
func (l *Log) unhurried() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.patient || l.closed || l.stopping || l.extra > 0 || len(l.files) == 0 || l.purgeHurriesLocked() {
		return false
	}
	last := l.files[len(l.files)-1]
	return last.end < last.size/2
}

// Hasten has writes wait for room no longer. Whoever is about to close the log calls it
// before waiting for those that write to it: what finds no room ends the log then.
func (l *Log) Hasten() {
	l.mu.Lock()
	l.patient = false
	l.mu.Unlock()
}

// untilRoom repeats a write that finds no room, but while the log is being opened or closed.
func (l *Log) untilRoom(write func() error) error {
	for told := false; ; told = true {
		err := write()
		if !errors.Is(err, syscall.ENOSPC) || !l.waits() {
			l.progressed()
			if told && err == nil {
				l.opts.Logger.Info("the disk has space again: the write-ahead log continues")
			}
			return err
		}
		if !told {
			l.opts.Logger.Error("the disk is full and the write-ahead log is blocked", "do", "free some space", "err", err)
		}
		time.Sleep(retryAfter)
	}
}

func (l *Log) waits() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.patient && !l.closed && l.fatal == nil
}

package seglog

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/raftsman/raftsman/internal/storage/iosched"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	// writeChunks bounds the chunks of one vectored write.
	writeChunks = 8
	// writeTurns bounds the writes of one log while others wait.
	writeTurns = 4
	// directMin is the least that is worth a write around the page cache.
	directMin = 64 << 10
	// createOps is about how many writes a new file and its directories cost the volume.
	createOps = 2
)

// writeJob is a run of bytes of one segment that are in memory only.
type writeJob struct {
	seg      *segment
	from, to int64
	bufs     [][]byte
	chunks   []*chunk
	shared   []sharedPages // may reach beyond the job
}

// part returns the job's bytes at the file positions [from, to).
func (j *writeJob) part(from, to int64) (bufs [][]byte) {
	if from == j.from && to == j.to {
		return j.bufs
	}
	pos := j.from
	for _, buf := range j.bufs {
		end := pos + int64(len(buf))
		if pos < to && from < end {
			bufs = append(bufs, buf[max(from, pos)-pos:min(to, end)-pos])
		}
		pos = end
	}
	return bufs
}

// flush writes full chunks and sealed segments or, if all, everything placed
// when it was called; detach gives up the current chunk too. more says that
// it stopped early. An error has ended the log: tell; but for ENOSPC, after
// which it may be called again.
func (l *Log) flush(all, detach bool) (more bool, err error) {
	l.wmu.Lock()
	defer l.wmu.Unlock()
	more, err = l.flushLocked(all, detach)
	if errors.Is(err, syscall.ENOSPC) {
		// Nothing is lost: the bytes stay in memory and are written again, to
		// the same place. SyncTo fails until then, and the write-ahead log
		// keeps the entries.
		return more, fmt.Errorf("write segments in %s: %w", l.dir, err)
	}
	if err != nil {
		err = fmt.Errorf("write segments in %s: %w", l.dir, err)
		l.kill(err)
	}
	return more, err
}

func (l *Log) flushLocked(all, detach bool) (more bool, err error) {
	if err := l.alive(); err != nil {
		return false, nil
	}
	var last *segment // where it ends if all
	var goal int64
	l.mu.Lock()
	if n := len(l.unwritten); all && n > 0 {
		last = l.unwritten[n-1]
		goal = last.tailLocked()
	}
	l.mu.Unlock()
	for turn := 0; ; turn++ {
		if turn == writeTurns && !all {
			more = true
			break
		}
		if l.alive() != nil {
			return false, nil
		}
		l.mu.Lock()
		ok := l.nextJobLocked(all, last, goal)
		l.mu.Unlock()
		if !ok {
			break
		}
		if err := l.w.ledger.Spend(l.job.to-l.job.from, func() error { return l.write(&l.job) }); err != nil {
			return false, err
		}
		if !all && l.job.from > 0 && l.job.to-l.job.from < directMin {
			l.w.cached.Add(1)
		}
		l.mu.Lock()
		l.wroteLocked()
		l.mu.Unlock()
	}
	if detach {
		l.detach()
	}
	return more, l.finishSealed()
}

// nextJobLocked fills l.job with what is to be written next, oldest first.
func (l *Log) nextJobLocked(all bool, last *segment, goal int64) bool {
	j := &l.job
	j.bufs, j.chunks = j.bufs[:0], j.chunks[:0]
	for _, s := range l.unwritten {
		if s == last && s.written >= goal {
			return false
		}
		j.seg, j.from, j.to = s, s.written, s.written
		for _, c := range s.chunks {
			if c.end <= j.to {
				continue
			}
			if !all && !s.sealed && !c.full() || len(j.chunks) == writeChunks {
				break
			}
			j.bufs = append(j.bufs, c.bytes(j.to, c.end))
			j.chunks = append(j.chunks, c)
			j.to = c.end
		}
		if j.to > j.from {
			j.shared = s.shared
			return true
		}
		if s == last {
			return false
		}
	}
	return false
}

// wroteLocked takes note that l.job is in its file.
func (l *Log) wroteLocked() {
	j := &l.job
	j.seg.written = j.to
	j.seg.forgetOriginsLocked()
	j.shared = nil
	for _, c := range j.chunks {
		if c.end <= j.to && (c.full() || j.seg.sealed) {
			l.w.tails.retire(c)
		}
	}
	l.w.written.Add(j.to - j.from)
	l.oweLocked()
	clear(j.bufs)
	clear(j.chunks)
}

// oweLocked updates the ledger with the bytes that are not in their files yet.
func (l *Log) oweLocked() {
	before := l.owed
	l.owed = 0
	for _, s := range l.unwritten {
		l.owed += max(s.bytes-s.written, 0)
	}
	l.w.ledger.Owe(l.owed - before)
}

// detach gives up the chunk of a log that appends nothing now.
func (l *Log) detach() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cur == nil || l.appending {
		return
	}
	if s := l.segs[len(l.segs)-1]; l.cur.end <= s.written {
		l.w.tails.retire(l.cur)
		l.cur, l.filled = nil, nil
	}
}

// finishSealed gives sealed segments that are wholly in their files an index.
func (l *Log) finishSealed() error {
	for {
		l.mu.Lock()
		if len(l.unwritten) == 0 || !l.unwritten[0].sealed || l.unwritten[0].written < l.unwritten[0].bytes {
			l.mu.Unlock()
			return nil
		}
		s := l.unwritten[0]
		l.unwritten = append([]*segment(nil), l.unwritten[1:]...)
		for _, c := range s.chunks {
			l.w.tails.retire(c)
		}
		info, entries := s.infoLocked(), s.entries
		l.mu.Unlock()

		if s.direct != nil {
			err := s.direct.Close()
			s.direct = nil
			if err != nil {
				return err
			}
		}
		l.storeIndex(s, info, entries)
		l.mu.Lock()
		s.entries = nil
		l.mu.Unlock()
	}
}

// write puts a job's bytes into its file. Every byte is written or cloned once.
func (l *Log) write(j *writeJob) error {
	s := j.seg
	if s.written == 0 {
		l.cost.Add(createOps * iosched.OpBytes)
	}
	if s.file == nil {
		if err := s.openFile(); err != nil {
			return err
		}
	}
	return l.cloneAndWrite(j)
}

// writeRange writes the part [from, to) of a job, around the page cache where that is possible and pays.
func (l *Log) writeRange(j *writeJob, from, to int64) error {
	if from == to {
		return nil
	}
	s, bufs := j.seg, j.part(from, to)
	l.cost.Add(max(to-from, iosched.OpBytes))
	if to-from < directMin || !s.openDirect() {
		return writeAll(s, bufs, from)
	}
	pos := from
	for _, buf := range bufs {
		if err := l.writeDirect(s, buf, pos); err != nil {
			return err
		}
		pos += int64(len(buf))
	}
	return nil
}

func writeAll(s *segment, bufs [][]byte, pos int64) error {
	_, err := s.file.WriteVAt(bufs, pos)
	return err
}

// writeDirect writes the whole pages of buf directly, the ends through the
// cache. Memory is aligned as the file is: see chunk.off.
func (l *Log) writeDirect(s *segment, buf []byte, pos int64) error {
	end := pos + int64(len(buf))
	from, to := pageAbove(pos), pageBelow(end)
	if to-from < directMin || !s.openDirect() {
		return writeAll(s, [][]byte{buf}, pos)
	}
	if from > pos {
		if err := writeAll(s, [][]byte{buf[:from-pos]}, pos); err != nil {
			return err
		}
	}
	_, err := s.direct.WriteAt(buf[from-pos:to-pos], from)
	s.uncached.Store(err == nil)
	if vfs.RefusesDirect(err) {
		l.logger.Warn("file system refuses direct writes, using the page cache", "dir", l.dir, "err", err)
		err = errors.Join(s.direct.Close(), writeAll(s, [][]byte{buf[from-pos : to-pos]}, from))
		s.direct, s.buffered = nil, true
	}
	if err == nil && end > to {
		err = writeAll(s, [][]byte{buf[to-pos:]}, to)
	}
	return err
}

// openFile opens the segment's file for writing; it makes it if the segment
// is new. wmu is held.
func (s *segment) openFile() error {
	open := s.log.fs.OpenWrite
	if s.written == 0 {
		open = s.log.fs.Create
	}
	if s.written == 0 && s.log.late.Load() {
		if err := s.log.fs.MkdirAll(s.log.dir); err != nil {
			return err
		}
		s.log.w.cached.Add(1)
	}
	f, err := open(s.name)
	if err != nil {
		return err
	}
	s.log.mu.Lock()
	s.file = f
	s.log.mu.Unlock()
	s.log.w.writing.Add(1)
	return nil
}

// openDirect says whether s.direct is there. It is opened for the first write that is worth
// it: most partitions of many never have one. wmu is held, or the segment is not the log's yet.
func (s *segment) openDirect() bool {
	if s.direct == nil && !s.buffered && !s.log.w.buffered {
		var err error
		if s.direct, err = vfs.OpenDirect(s.log.fs, s.name); err != nil {
			s.buffered = true // if the disk is failing, the write will tell
			s.log.logger.Debug("a segment is written through the page cache", "err", err)
		}
	}
	return s.direct != nil
}

// rest closes the files of a log between two writes while too many are open: a node may
// have more partitions than a process may have files. What is not synced yet the next
// sync of the whole volume makes durable, and tells of its errors; where there is none
// the file is synced first.
func (l *Log) rest() error {
	if l.w.writing.Load() <= l.w.writeFiles || !l.syncMu.TryLock() { // whoever syncs closes them
		return nil
	}
	defer l.syncMu.Unlock()
	l.wmu.Lock()
	defer l.wmu.Unlock()
	if l.alive() != nil {
		return nil
	}
	l.mu.Lock()
	segs := append([]*segment(nil), l.segs[max(0, len(l.segs)-2):]...) // older ones are synced soon
	l.mu.Unlock()
	for _, s := range segs {
		if err := s.rest(); err != nil {
			err = fmt.Errorf("close segments in %s: %w", l.dir, err)
			l.kill(err)
			return err
		}
	}
	return nil
}

// rest needs wmu and syncMu.
func (s *segment) rest() error {
	l := s.log
	l.mu.Lock()
	written, unsynced := s.written, s.synced < s.written
	l.mu.Unlock()
	if s.file == nil || written == 0 { // a file without bytes would be made again
		return nil
	}
	if unsynced && (l.w.batch == nil || !l.w.batch.volume.Holds(s.file)) {
		if err := s.file.Sync(); err != nil {
			return err
		}
		l.mu.Lock()
		s.synced = written
		l.mu.Unlock()
		unsynced = false
	}
	s.loose = s.loose || unsynced
	return s.closeFiles()
}

// closeFiles needs wmu and syncMu.
func (s *segment) closeFiles() (err error) {
	if s.direct != nil {
		err = s.direct.Close()
	}
	if s.file != nil {
		err = errors.Join(err, s.file.Close())
		s.log.w.writing.Add(-1)
	}
	s.file, s.direct = nil, nil
	return err
}

package seglog

import "github.com/raftsman/raftsman/internal/storage/vfs"

// firstRead reports whether a read should go around the page cache, which saves a copy. That pays for a large
// range that is not cached, in a log whose files nobody reads twice (ADR 52).
func (s *segment) firstRead(pos, end int64) bool {
	if end-pos < blockBytes || !s.uncached.Load() || s.log.reread.Load() {
		return false
	}
	if end <= s.readTo.Swap(end) {
		s.log.reread.Store(true)
		return false
	}
	return true
}

// addDirect is addFile around the page cache. After any failure it adds nothing, and addFile finds the cause.
func (v *view) addDirect(s *segment, pos, end int64) (ok bool) {
	from, to := pos&^(pageSize-1), (end+pageSize-1)&^(pageSize-1)
	var blocks []*chunk
	var bufs [][]byte
	for at := from; at < to; at += blockBytes {
		size := min(to-at, blockBytes)
		c := newBlock(at, int(size)) // the runtime aligns these sizes to pages
		blocks, bufs = append(blocks, c), append(bufs, c.buf[:size])
	}
	n, err := vfs.ReadDirect(s.log.fs, s.name, bufs, from)
	ok = err == nil && from+int64(n) >= end
	for _, c := range blocks {
		if ok {
			v.add(c, max(pos, c.off), min(end, c.off+blockBytes))
		} else {
			c.release()
		}
	}
	return ok
}

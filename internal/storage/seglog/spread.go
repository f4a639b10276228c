package seglog

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/iosched"
)

// SyncSpread is SyncAll for a caller with time. It syncs one log after another, at the scheduler's pace: a sync
// of the whole volume is a burst of writes that the write-ahead log has to wait for.
func SyncSpread(goals []Goal, patience iosched.Patience) error {
	due := slices.DeleteFunc(slices.Clone(goals), func(g Goal) bool {
		segs, _, _ := g.Log.unsynced(g.State) // SyncAll reports the error
		return len(segs) == 0
	})
	if len(due) > 0 && due[0].Log.w.ledger.State().Level == diskspace.Ample { // otherwise space must be freed soon
		if err := due[0].Log.w.scheduler.Spread(len(due), patience, func(i int) error { return due[i].syncAlone() }); err != nil {
			return err
		}
	}
	return SyncAll(goals)
}

// syncAlone writes and syncs the goal's files, and no others.
func (g Goal) syncAlone() error {
	defer g.Log.tell()
	if err := g.write(false); err != nil {
		return err
	}
	if err := g.syncOpenFiles(); err != nil {
		return err
	}
	return g.Log.rest()
}

func (g Goal) syncOpenFiles() error {
	l := g.Log
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	segs, _, err := l.unsynced(g.State)
	if err != nil {
		return fmt.Errorf("sync segments in %s: %w", l.dir, err)
	}
	var r syncRequest
	upTo := l.addTo(&r, segs)
	r.dirs = slices.Compact(r.dirs)
	if err := r.syncEach(l.fs); err != nil {
		return l.failSync(fmt.Errorf("sync segments in %s: %w", l.dir, err))
	}
	if r.loose { // only a sync of the volume reports the errors of files that were closed
		return nil
	}
	l.saveCheckpoint(g.State, true)
	return l.synced(g.State, segs, upTo)
}

// cachedPerFlush is how many new logs and full chunks may be in the page cache only.
const cachedPerFlush = 64

// flushCached syncs the volume in small steps while snapshots are rare. The kernel would otherwise write
// thousands of files and directories in one burst. A failure ends l.
func (w *Writer) flushCached(l *Log) error {
	if n := w.cached.Load(); w.batch == nil || n < cachedPerFlush || !w.cached.CompareAndSwap(n, 0) || !w.scheduler.Light() {
		return nil
	}
	if err := w.sync(l.fs, &syncRequest{loose: true}); err != nil {
		return l.failSync(fmt.Errorf("sync the volume of %s: %w", l.dir, err))
	}
	return nil
}

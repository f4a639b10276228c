package seglog

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
)

// SyncTo returns when every byte that st names is in its file and fsynced, and
// the files' names are durable. st came from State of this log, or was given
// to Open; segments that RemoveObsolete has removed since are an error.
func (l *Log) SyncTo(st State) error { return SyncAll([]Goal{{l, st}}) }

// Goal is a log with the State that is to be durable.
type Goal struct {
	Log   *Log
	State State
}

// SyncAll is SyncTo for several logs of one Writer and one file system, with one sync. A log is in
// at most one call at a time that has several.
func SyncAll(goals []Goal) error {
	if len(goals) == 0 {
		return nil
	}
	defer func() {
		for _, g := range goals {
			g.Log.tell()
		}
	}()
	if err := writeGoals(goals); err != nil {
		return err
	}
	var r syncRequest
	segs, upTo := make([][]*segment, len(goals)), make([][]int64, len(goals))
	wanted := false
	for i, g := range goals {
		g.Log.syncMu.Lock()
		defer g.Log.syncMu.Unlock()
		var err error
		if segs[i], _, err = g.Log.unsynced(g.State); err != nil {
			return fmt.Errorf("sync segments in %s: %w", g.Log.dir, err)
		}
		upTo[i], wanted = g.Log.addTo(&r, segs[i]), wanted || len(segs[i]) > 0
	}
	var failure error
	if first := goals[0].Log; wanted {
		slices.Sort(r.dirs)
		r.dirs = slices.Compact(r.dirs)
		failure = first.w.sync(first.fs, &r)
	}
	var errs []error
	for i, g := range goals {
		if failure == nil {
			errs = append(errs, g.Log.synced(g.State, segs[i], upTo[i]))
		} else if len(segs[i]) > 0 {
			errs = []error{g.Log.failSync(fmt.Errorf("sync segments in %s: %w", g.Log.dir, failure))}
		}
	}
	return errors.Join(errs...)
}

// writeGoals puts what the goals name into files, a few logs at a time: a write around the
// cache holds a thread.
func writeGoals(goals []Goal) error {
	if len(goals) == 1 {
		return goals[0].write(false)
	}
	errs := make([]error, min(len(goals), cap(goals[0].Log.w.syncing)))
	var wg sync.WaitGroup
	for worker := range errs {
		wg.Go(func() {
			for i := worker; i < len(goals) && errs[worker] == nil; i += len(errs) {
				errs[worker] = goals[i].write(true)
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// write puts what the goal names into files. With many others it may have to close them again.
func (g Goal) write(many bool) error {
	l := g.Log
	_, dirty, err := l.unsynced(g.State)
	if err != nil {
		return fmt.Errorf("sync segments in %s: %w", l.dir, err)
	}
	if !dirty {
		return nil
	}
	l.w.syncing <- struct{}{}
	_, err = l.flush(true, false)
	<-l.w.syncing
	l.cost.Store(0)
	if err == nil && many {
		err = l.rest()
	}
	return cmp.Or(err, l.alive()) // flush does nothing in a log that has ended
}

// synced notes that segs are durable up to some positions. syncMu is held.
func (l *Log) synced(st State, segs []*segment, upTo []int64) error {
	l.mu.Lock()
	for i, s := range segs {
		s.synced, s.named, s.loose = upTo[i], true, false
	}
	l.mu.Unlock()
	if len(segs) > 0 {
		l.late.Store(false)
	}
	l.saveCheckpoint(st, false)
	return l.closeSynced(segs)
}

// unsynced returns the segments of st that need an fsync; dirty says that not
// all of it is in files yet.
func (l *Log) unsynced(st State) (segs []*segment, dirty bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.alive(); err != nil {
		return nil, false, err
	}
	byKey := make(map[segmentKey]*segment, len(l.stale)+len(l.segs))
	for _, s := range l.stale {
		byKey[s.segmentKey] = s
	}
	for _, s := range l.segs {
		byKey[s.segmentKey] = s
	}
	for _, info := range st.Segments {
		s := byKey[info.key()]
		if s == nil {
			return nil, false, fmt.Errorf("state names segment %d, which does not exist", info.Base)
		}
		if s.bytes < info.Bytes {
			return nil, false, fmt.Errorf("state names %d bytes of segment %d, which has %d", info.Bytes, info.Base, s.bytes)
		}
		if s.synced < info.Bytes || !s.named {
			segs = append(segs, s)
			dirty = dirty || s.written < info.Bytes
		}
	}
	return segs, dirty, nil
}

// addTo names what has to be durable for segs to be, up to the positions
// that it returns. The files stay open: syncMu is held.
func (l *Log) addTo(r *syncRequest, segs []*segment) (upTo []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(segs) > 0 && l.late.Load() {
		r.dirs = append(r.dirs, l.lateParents()...)
	}
	for _, s := range segs {
		upTo = append(upTo, s.written)
		if s.file != nil { // else nothing was written since the last sync, or it is loose
			r.files = append(r.files, s.file)
		}
		r.loose = r.loose || s.loose
		if !s.named {
			r.dirs = append(r.dirs, l.dir)
		}
	}
	return upTo
}

// lateParents are the directories that hold the names which Options.Late leaves for later.
func (l *Log) lateParents() []string {
	parent := filepath.Dir(l.dir)
	return []string{parent, filepath.Dir(parent)}
}

// syncDir makes the names of the log's files durable, and its own.
func (l *Log) syncDir() error {
	r := syncRequest{dirs: []string{l.dir}}
	if l.late.Load() {
		r.dirs = append(r.dirs, l.lateParents()...)
	}
	return r.syncEach(l.fs)
}

func (l *Log) failSync(err error) error {
	l.wmu.Lock()
	defer l.wmu.Unlock()
	l.kill(err)
	return err
}

// closeSynced closes the files that nothing will be written to soon: sealed
// ones, and that of an idle log.
func (l *Log) closeSynced(segs []*segment) (err error) {
	l.wmu.Lock()
	defer l.wmu.Unlock()
	for _, s := range segs {
		l.mu.Lock()
		done := s.synced == s.written && s.written == s.bytes && (s.sealed || l.cur == nil)
		l.mu.Unlock()
		if done {
			err = errors.Join(err, s.closeFiles())
		}
	}
	return err
}

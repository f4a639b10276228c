package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
)

// keepSaved saves the view when it has changed, at most once a SaveInterval,
// and less often when a write takes long. It returns when ctx has ended.
func (s *Store) keepSaved(ctx context.Context) {
	wake, cancel := s.Subscribe()
	defer cancel()
	failed := false
	for ctx.Err() == nil {
		if !failed { // else it is tried again, though nothing may change for long
			select {
			case <-ctx.Done():
				continue
			case <-wake:
			}
		}
		began := s.opts.Clock.Now()
		jobs.StateFile.Begin(s.opts.Board, s)
		err := s.Save()
		jobs.StateFile.Note(s.opts.Board, s, err)
		if err != nil && !failed {
			s.opts.Logger.Error("cannot write the local copy of the metadata", "do", "check the disk; this node cannot restart without etcd", "err", err)
		}
		failed = err != nil
		took := s.opts.Clock.Now().Sub(began)
		if s.savesChanges() {
			took = 0 // it says nothing about the next save
		}
		s.restAfterSave(ctx, max(s.opts.SaveInterval, 20*took), 2*took)
	}
}

// restAfterSave waits for most, but only for least if access was changed: a node that restarts
// without etcd must not bring back what was revoked.
func (s *Store) restAfterSave(ctx context.Context, most, least time.Duration) {
	passed := make(chan struct{})
	defer s.opts.Clock.AfterFunc(most, func() { close(passed) })()
	select {
	case <-passed:
	case <-ctx.Done():
	case <-s.saveNow:
		if least > 0 {
			s.sleep(ctx, least)
		}
	}
}

// Save makes the view durable, in view.json or a change file.
func (s *Store) Save() error { return s.save(false) }

// saveLast is Save, and then merges the change files into view.json, so that a stopped node's
// view is one file. A change file comes first because it needs less space.
func (s *Store) saveLast() error {
	if err := s.Save(); err != nil {
		return err
	}
	return s.save(true)
}

func (s *Store) save(last bool) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	if s.opts.Dir == "" {
		return nil
	}
	s.mu.Lock()
	if merge := last && s.series.id != ""; !s.dirty && !merge {
		s.mu.Unlock()
		return nil
	}
	s.dirty = false
	p, whole := s.unsavedLocked(last)
	s.mu.Unlock()
	if err := s.write(p, whole); err != nil {
		s.mu.Lock()
		s.dirty = true
		s.mu.Unlock()
		return fmt.Errorf("save the view: %w", err)
	}
	return nil
}

// Close stops Run, waits for it, and saves the view a last time.
func (s *Store) Close() error {
	s.mu.Lock()
	s.closed = true
	stop, stopped := s.stop, s.stopped
	s.mu.Unlock()
	if stop != nil {
		stop()
		<-stopped
	}
	return s.saveLast()
}

// now is the time for values, in seconds: people read them.
func (s *Store) now() time.Time { return s.opts.Now().UTC().Truncate(time.Second) }

package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/pkg/replication"
)

var _ replication.Stager = (*Solo)(nil)

// maxStagedAge is how old an unfinished staging may be at a start. What it holds
// is fetched again then.
const maxStagedAge = 24 * time.Hour

// Stage implements replication.Stager.
func (s *Solo) Stage(ctx context.Context, manifest []byte, fetch replication.Fetch, progress func(done, total int64)) error {
	m, err := DecodeManifest(manifest)
	if err != nil {
		return err
	}
	s.p.stageMu.Lock()
	defer s.p.stageMu.Unlock()
	s.p.installing = nil // or nobody would stage
	pin, err := s.p.pinLive()
	if err != nil {
		return err
	}
	err = s.p.cfg.Segments.Writer.Stage(s.p.cfg.Segments.FS, s.p.stagedDir(), m.Log, pin, func(base int64, b []byte, off int64) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return fetch(base, b, off)
	}, progress)
	if err != nil {
		if pin != nil {
			err = errors.Join(err, pin.Close())
		}
		if errors.Is(err, syscall.ENOSPC) && !errors.Is(err, seglog.ErrPromised) { // else several replicas may fill the disk, and none gets on
			err = errors.Join(err, s.p.removeStaged())
		}
		return fmt.Errorf("stage segments: %w", err)
	}
	s.p.keepPin(pin)
	return nil
}

// pinLive pins the live segments, which Stage may leave where they are.
func (p *Partition) pinLive() (*seglog.Pin, error) {
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	if p.broken != nil {
		return nil, p.broken
	}
	if p.log == nil {
		return nil, nil
	}
	return p.log.Pin(), nil
}

// keepPin holds what a complete staging relies on until Restore, the next
// staging, the removal of this one or Close. The former pin goes only now: the new one holds as much.
func (p *Partition) keepPin(pin *seglog.Pin) {
	p.mu.Lock()
	old := p.stagePin
	p.stagePin = pin
	p.mu.Unlock()
	if old != nil {
		if err := old.Close(); err != nil {
			p.logger.Warn("can't remove obsolete segments", "err", err)
		}
	}
}

// Staged implements replication.Stager.
func (s *Solo) Staged(manifest []byte) error {
	m, err := DecodeManifest(manifest)
	if err != nil {
		return err
	}
	s.p.stageMu.Lock()
	defer s.p.stageMu.Unlock()
	s.p.mu.Lock()
	applied := s.p.offsets.HighWatermark
	s.p.mu.Unlock()
	if m.Log.Next < applied {
		return fmt.Errorf("the manifest ends at offset %d, this replica has applied all before %d", m.Log.Next, applied)
	}
	err = seglog.Staged(s.p.cfg.Segments.FS, s.p.logDir(), s.p.stagedDir(), m.Log)
	if s.p.installing = nil; err == nil {
		s.p.installing = &Offsets{HighWatermark: m.Log.Next, Epoch: m.Epoch}
	}
	return err
}

// Source implements replication.Stager.
func (s *Solo) Source(manifest []byte) (replication.Source, error) {
	m, err := DecodeManifest(manifest)
	if err != nil {
		return nil, err
	}
	pin, err := s.p.pinFor(m.Log)
	if err != nil {
		return nil, err
	}
	return pin, nil
}

// pinFor pins the segments of a manifest.
func (p *Partition) pinFor(st seglog.State) (*seglog.Pin, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log == nil {
		return nil, ErrClosed
	}
	pin := p.log.Pin()
	if err := pin.Serve(st); err != nil {
		return nil, errors.Join(fmt.Errorf("a newer manifest names other segments: %w", err), pin.Close())
	}
	return pin, nil
}

// sweepStaged removes a staging that is of no use any more. Nothing depends on it: a
// snapshot counts without.
func (p *Partition) sweepStaged() {
	if err := p.removeUnused(); err != nil {
		p.logger.Warn("can't remove segments that were fetched to catch up", "err", err)
	}
}

// removeUnused removes a staging if the replica has got there by its log, or nobody has
// gone on with it for long. What is being staged, or installed, is left alone; an
// installation was given up if the replica has applied what comes after its manifest.
func (p *Partition) removeUnused() error {
	if !p.stageMu.TryLock() {
		return nil
	}
	defer p.stageMu.Unlock()
	p.mu.Lock()
	applied := p.offsets
	p.mu.Unlock()
	if end := p.installing; end != nil && applied.HighWatermark <= end.HighWatermark && applied.Epoch <= end.Epoch {
		return nil
	}
	fsys, dir := p.cfg.Segments.FS, p.stagedDir()
	info, err := fsys.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	next, ok, err := seglog.StagedNext(fsys, dir)
	if err != nil {
		return err
	}
	age := p.cfg.Now().Sub(info.ModTime())
	if ok && next > applied.HighWatermark && age < maxStagedAge {
		return nil
	}
	p.logger.Info("removing segments that were fetched to catch up and are not needed", "next_offset", applied.HighWatermark, "staged_next_offset", next, "age", age.Round(time.Second))
	return p.removeStaged()
}

// removeStaged needs stageMu.
func (p *Partition) removeStaged() error {
	if err := p.cfg.Segments.FS.RemoveAll(p.stagedDir()); err != nil {
		return err
	}
	p.keepPin(nil)
	return p.cfg.Segments.FS.SyncDir(p.cfg.Dir)
}

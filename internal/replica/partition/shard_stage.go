package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/pkg/replication"
)

// targets returns a manifest's stageTargets. A file's number is its position among all the segments.
func (s *Shard) targets(m ShardManifest) (all []stageTarget) {
	next := 0
	for _, one := range m.Partitions {
		log, first := one.Manifest.Log, next
		next += len(log.Segments)
		file := func(base int64) int64 {
			return int64(first + slices.IndexFunc(log.Segments, func(info seglog.SegmentInfo) bool { return info.Base == base }))
		}
		needed := func() bool { return len(log.Segments) > 0 && !s.isMarked(one.Slot) && !s.cfg.Deleted(one.TopicID) }
		earlier := func() (Copy, bool) { return s.cfg.Earlier(one.Identity) }
		all = append(all, stageTarget{dir: SlotDir(s.cfg.Dir, one.Slot), log: log, file: file, needed: needed, earlier: earlier, inPlace: true})
	}
	return all
}

// Stage implements replication.Stager.
func (s *Shard) Stage(ctx context.Context, manifest []byte, fetch replication.Fetch, progress func(done, total int64)) error {
	m, err := s.decode(manifest)
	if err != nil {
		return err
	}
	s.stageMu.Lock()
	defer s.stageMu.Unlock()
	s.stagedIndex = 0
	for _, one := range m.Partitions {
		s.stager.makeRoom(s.partitions.Load().bySlot[one.Slot], one.Manifest.Log)
	}
	s.applyMu.Lock()
	live, err := s.Partitions(), s.broken
	s.applyMu.Unlock()
	if err == nil {
		err = s.refuseDrop(m)
	}
	if err != nil {
		return err
	}
	if err = s.stager.stage(ctx, live, s.targets(m), fetch, progress); err == nil {
		s.stagedIndex = m.Applied
	}
	return err
}

// Staged implements replication.Stager.
func (s *Shard) Staged(manifest []byte) error {
	m, err := s.decode(manifest)
	if err != nil {
		return err
	}
	s.stageMu.Lock()
	defer s.stageMu.Unlock()
	if applied := s.applied.Load(); m.Applied < applied {
		return fmt.Errorf("the manifest ends at entry %d, this replica has applied %d", m.Applied, applied)
	}
	if err := s.refuseDrop(m); err != nil {
		return err
	}
	if err = s.stager.check(s.targets(m)); err == nil {
		s.stagedIndex = max(s.stagedIndex, m.Applied)
	}
	return err
}

// adoptNew moves the staged segments of partitions that are not open into place, concurrently so that they
// share the disk's flushes. It returns an error or nil for each partition of the manifest.
func (s *Shard) adoptNew(m ShardManifest, live map[uint32]*Partition) []error {
	errs := make([]error, len(m.Partitions))
	var work errgroup.Group
	work.SetLimit(stagedAtOnce)
	for i, t := range s.targets(m) {
		if live[m.Partitions[i].Slot] != nil || !t.needed() {
			continue
		}
		work.Go(func() error {
			if err := seglog.Adopt(s.cfg.Segments.FS, logDir(t.dir), stagedDir(t.dir), t.log); err != nil && !errors.Is(err, seglog.ErrNotStaged) {
				errs[i] = fmt.Errorf("%w: %w", ErrStorage, err)
			}
			return nil
		})
	}
	_ = work.Wait() // the errors are in errs
	return errs
}

// sweep abandons a snapshot transfer that the replica has overtaken through the raft log.
func (s *Shard) sweep() {
	if !s.stageMu.TryLock() {
		return
	}
	defer s.stageMu.Unlock()
	if s.stagedIndex >= s.applied.Load() {
		return
	}
	s.stager.release()
	for _, p := range s.Partitions() {
		s.stager.sweep(p)
	}
}

// source serves the segments of a shard's manifest by their positions in it.
type source struct {
	pins  []*seglog.Pin
	files []sourceFile

	held    int64
	counted time.Time
}

type sourceFile struct {
	pin  *seglog.Pin // nil if the segment's topic was deleted
	base int64
}

// Source implements replication.Stager.
func (s *Shard) Source(manifest []byte) (replication.Source, error) {
	m, err := s.decode(manifest)
	if err != nil {
		return nil, err
	}
	src, live := new(source), s.partitions.Load().bySlot
	for _, one := range m.Partitions {
		var pin *seglog.Pin
		if p := live[one.Slot]; p != nil {
			if pin, err = p.pinFor(one.Manifest.Log); err != nil {
				return nil, errors.Join(err, src.Close())
			}
			src.pins = append(src.pins, pin)
		}
		for _, info := range one.Manifest.Log.Segments {
			src.files = append(src.files, sourceFile{pin, info.Base})
		}
	}
	return src, nil
}

func (s *source) ReadAt(file int64, p []byte, off int64) (int, error) {
	if file < 0 || file >= int64(len(s.files)) || s.files[file].pin == nil {
		return 0, fmt.Errorf("segment %d of the manifest: %w", file, fs.ErrNotExist)
	}
	return s.files[file].pin.ReadAt(s.files[file].base, p, off)
}

// recountHeld bounds how often Held visits every partition: it is called before each read.
const recountHeld = 100 * time.Millisecond

func (s *source) Held() int64 {
	if time.Since(s.counted) >= recountHeld {
		s.held, s.counted = 0, time.Now()
		for _, pin := range s.pins {
			s.held += pin.Held()
		}
	}
	return s.held
}

func (s *source) Close() error { return closePins(s.pins) }

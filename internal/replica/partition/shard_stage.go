package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

var _ replication.Stager = (*Shard)(nil)

// staging is what a follower holds for a leader's manifest. Shard.stageMu guards it.
type staging struct {
	applied uint64 // of the manifest
	pins    []*seglog.Pin
	// kept are the members whose live directories have the segments of the manifest, durably.
	kept map[uint32][]seglog.SegmentInfo
	// restores counts the manifests that were installed. It is changed under applyMu too.
	restores uint64
}

func (s *staging) release() (err error) {
	for _, pin := range s.pins {
		err = errors.Join(err, pin.Close())
	}
	s.applied, s.pins, s.kept = 0, nil, nil
	return err
}

func (s *Shard) dirsOf(slot uint32) (log, staged string) {
	dir := SlotDir(s.cfg.Dir, slot)
	return vfs.Join(dir, "log"), vfs.Join(dir, "staged")
}

// needs says whether installing a member takes files.
func (s *Shard) needs(m SlotManifest) bool {
	return len(m.Manifest.Log.Segments) > 0 && !s.isMarked(m.Slot) && !s.cfg.Deleted(m.TopicID)
}

// Stage implements replication.Stager. A file is known by its place among all segments of the manifest.
func (s *Shard) Stage(ctx context.Context, manifest []byte, fetch replication.Fetch, progress func(done, total int64)) error {
	m, err := s.decode(manifest)
	if err != nil {
		return err
	}
	s.stageMu.Lock()
	defer s.stageMu.Unlock()
	former := staging{pins: s.staging.pins} // they go when the new ones hold as much
	s.staging.applied, s.staging.pins, s.staging.kept = m.Applied, nil, nil
	err = s.stage(m, func(file int64, b []byte, off int64) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return fetch(file, b, off)
	}, progress)
	if err := former.release(); err != nil {
		s.logger.Warn("can't remove obsolete segments", "err", err)
	}
	if err == nil {
		return nil
	}
	err = errors.Join(err, s.staging.release())
	if errors.Is(err, syscall.ENOSPC) && !errors.Is(err, seglog.ErrPromised) { // else several replicas may fill the disk, and none gets on
		for _, member := range m.Partitions {
			_, staged := s.dirsOf(member.Slot)
			err = errors.Join(err, s.cfg.Segments.FS.RemoveAll(staged))
		}
	}
	return fmt.Errorf("stage segments: %w", err)
}

// stagedAtOnce members share their round trips and their file system's commits.
const stagedAtOnce = 8

func (s *Shard) stage(m ShardManifest, fetch replication.Fetch, progress func(done, total int64)) error {
	pins, err := s.pinLive()
	if err != nil {
		return err
	}
	var (
		first, total int64
		mu           sync.Mutex // guards done and kept
		done         int64
		kept         = make(map[uint32][]seglog.SegmentInfo)
	)
	for _, member := range m.Partitions {
		total += bytesOf(member.Manifest.Log)
	}
	work, failed := errgroup.WithContext(context.Background())
	work.SetLimit(stagedAtOnce)
	for _, member := range m.Partitions {
		st, firstFile, told := member.Manifest.Log, first, int64(0)
		first += int64(len(st.Segments))
		own := func(base int64, b []byte, off int64) (int, error) {
			return fetch(firstFile+int64(slices.IndexFunc(st.Segments, func(info seglog.SegmentInfo) bool { return info.Base == base })), b, off)
		}
		tell := func(part, _ int64) {
			mu.Lock()
			defer mu.Unlock()
			done, told = done+part-told, part
			progress(done, total)
		}
		if !s.needs(member) || failed.Err() != nil {
			continue
		}
		work.Go(func() error {
			stays, err := s.stageMember(member, pins[member.Slot], own, tell)
			if stays {
				tell(bytesOf(st), 0)
				mu.Lock()
				defer mu.Unlock()
				kept[member.Slot] = st.Segments
			}
			return err
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}
	progress(total, total)
	s.staging.kept = kept
	return s.cfg.Segments.FS.SyncDir(s.cfg.Dir)
}

// stageMember reports whether the member's own directory has all that it needs. pin is nil for a new one.
func (s *Shard) stageMember(m SlotManifest, pin *seglog.Pin, fetch seglog.Fetch, progress func(done, total int64)) (stays bool, err error) {
	fsys, st := s.cfg.Segments.FS, m.Manifest.Log
	if pin != nil {
		if slices.Equal(pin.State().Segments, st.Segments) {
			return true, nil
		}
		if err := pin.StageEnd(st, fetch); err != nil || pin.Covers(st) {
			return err == nil, err
		}
	}
	log, staged := s.dirsOf(m.Slot)
	if err := fsys.MkdirAll(log); err != nil { // its name is synced with that of staged
		return false, err
	}
	return false, s.cfg.Segments.Writer.Stage(fsys, staged, st, pin, fetch, progress)
}

func bytesOf(st seglog.State) (bytes int64) {
	for _, info := range st.Segments {
		bytes += info.Bytes
	}
	return bytes
}

// pinLive pins the members' segments for the staging, and makes them durable.
func (s *Shard) pinLive() (map[uint32]*seglog.Pin, error) {
	s.applyMu.Lock()
	broken := s.broken
	pins := make(map[uint32]*seglog.Pin)
	var goals []seglog.Goal
	for _, p := range s.Partitions() {
		pin := p.log.Pin()
		pins[p.slot], s.staging.pins = pin, append(s.staging.pins, pin)
		goals = append(goals, seglog.Goal{Log: p.log, State: pin.State()})
	}
	s.applyMu.Unlock()
	if broken != nil {
		return nil, broken
	}
	return pins, seglog.SyncAll(goals)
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
	for _, member := range m.Partitions {
		if !s.needs(member) || slices.Equal(s.staging.kept[member.Slot], member.Manifest.Log.Segments) {
			continue
		}
		log, staged := s.dirsOf(member.Slot)
		if err := seglog.Staged(s.cfg.Segments.FS, log, staged, member.Manifest.Log); err != nil {
			return err
		}
	}
	s.staging.applied = max(s.staging.applied, m.Applied)
	return nil
}

// sweep removes stagings that the replica has overtaken by its log.
func (s *Shard) sweep() {
	if !s.stageMu.TryLock() {
		return
	}
	defer s.stageMu.Unlock()
	if s.staging.applied >= s.applied.Load() {
		return
	}
	if err := s.staging.release(); err != nil {
		s.logger.Warn("can't remove obsolete segments", "err", err)
	}
	for _, p := range s.Partitions() {
		p.sweepStaged()
	}
}

// source serves the segments of a manifest by their places.
type source struct {
	pins  []*seglog.Pin
	files []sourceFile

	held    int64
	counted time.Time
}

type sourceFile struct {
	pin  *seglog.Pin // nil if its topic was deleted
	base int64
}

// Source implements replication.Stager.
func (s *Shard) Source(manifest []byte) (replication.Source, error) {
	m, err := s.decode(manifest)
	if err != nil {
		return nil, err
	}
	src, live := new(source), s.members.Load().bySlot
	for _, member := range m.Partitions {
		var pin *seglog.Pin
		if p := live[member.Slot]; p != nil {
			if pin, err = p.pinFor(member.Manifest.Log); err != nil {
				return nil, errors.Join(err, src.Close())
			}
			src.pins = append(src.pins, pin)
		}
		for _, info := range member.Manifest.Log.Segments {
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

// recountHeld bounds how often Held visits every member: it is called before each read.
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

func (s *source) Close() (err error) {
	for _, pin := range s.pins {
		err = errors.Join(err, pin.Close())
	}
	return err
}

package partition

import (
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Each node removes deleted and released partitions independently, without a majority. It renames the
// partition's directory to a deletion marker, which needs no space, and then empties it. While a
// manifest may still name the partition, the marker makes Restore skip it.

const deletedSuffix = ".deleted"

// ErrStaging refuses the removal of partitions during a snapshot transfer.
var ErrStaging = errors.New("the shard is fetching segments")

func (s *Shard) marker(slot uint32) string { return SlotDir(s.cfg.Dir, slot) + deletedSuffix }

func (s *Shard) isMarked(slot uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deleted[slot]
}

func (s *Shard) hasMarkers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.deleted) > 0
}

// listSlots returns the slots whose names in the shard's directory have the given suffix.
func (s *Shard) listSlots(suffix string) (all []uint32, err error) {
	names, err := s.cfg.Segments.FS.List(s.cfg.Dir)
	for _, name := range names {
		number, ok := strings.CutSuffix(name, suffix)
		if slot, err := strconv.ParseUint(number, 10, 32); ok && err == nil {
			all = append(all, uint32(slot))
		}
	}
	return all, err
}

// readMarkers loads the deletion markers, and finishes removals that a crash has interrupted.
func (s *Shard) readMarkers() error {
	s.deleted = make(map[uint32]bool)
	marked, err := s.listSlots(deletedSuffix)
	if err != nil {
		return err
	}
	return s.erase(marked)
}

// HasDeleted reports whether RemoveDeleted has something to do.
func (s *Shard) HasDeleted() bool {
	return s.eraseFailed.Load() || slices.ContainsFunc(s.Partitions(), s.removable)
}

// EraseFailed reports whether RemoveDeleted has files left to erase.
func (s *Shard) EraseFailed() bool { return s.eraseFailed.Load() }

func (s *Shard) removable(p *Partition) bool {
	return s.cfg.Deleted(p.cfg.TopicID) || s.cfg.Released(p.Identity())
}

// RemoveDeleted removes the partitions whose topics have tombstones or that were released, and their files.
func (s *Shard) RemoveDeleted() (removed []Identity, err error) {
	if !s.stageMu.TryLock() {
		return nil, ErrStaging
	}
	defer s.stageMu.Unlock()
	gone := slices.DeleteFunc(slices.Clone(s.Partitions()), func(p *Partition) bool { return !s.removable(p) })
	for _, p := range gone {
		removed = append(removed, p.Identity())
	}
	return removed, s.remove(gone, nil)
}

// HasRemoved reports whether all the slots once had a partition here, and have none now. It returns
// false while entries are being applied, because a slot counts as used before its partition is added.
func (s *Shard) HasRemoved(slots []uint32) bool {
	if !s.applyMu.TryLock() {
		return false
	}
	defer s.applyMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	live := s.partitions.Load().bySlot
	return s.broken == nil && !slices.ContainsFunc(slots, func(slot uint32) bool { return live[slot] != nil || !s.used.has(slot) })
}

// removeUnnamed removes the partitions and files of used slots that are not in named. It needs stageMu.
func (s *Shard) removeUnnamed(used slots, named map[uint32]bool) error {
	stored, err := s.listSlots("")
	if err != nil {
		return err
	}
	stays := func(slot uint32) bool { return named[slot] || !used.has(slot) }
	gone := slices.DeleteFunc(slices.Clone(s.Partitions()), func(p *Partition) bool { return stays(p.slot) })
	return s.remove(gone, slices.DeleteFunc(stored, stays))
}

// remove closes partitions, and erases their files and those of more slots. It does not wait for an
// apply, which may be waiting for the space that this frees. stageMu is held.
func (s *Shard) remove(gone []*Partition, more []uint32) (err error) {
	for _, p := range gone {
		p.removed.Store(true)
	}
	s.change(nil, gone)
	for _, p := range gone {
		p.stopServing()
		s.group.queue.dismiss(p)
		err = errors.Join(err, p.log.Close())
		more = append(more, p.slot)
	}
	if g := s.Group(); g != nil && len(gone) > 0 {
		g.WantSnapshot() // the old snapshot names removed files, so followers cannot fetch it
	}
	more = append(more, s.toErase...)
	slices.Sort(more)
	s.toErase = slices.Compact(more)
	if err = errors.Join(err, s.erase(s.toErase)); err == nil {
		s.toErase = nil
	}
	s.eraseFailed.Store(err != nil)
	return err
}

// erase durably renames the slots' directories to markers, and then empties them.
func (s *Shard) erase(all []uint32) error {
	if len(all) == 0 {
		return nil
	}
	fsys := s.cfg.Segments.FS
	for _, slot := range all {
		if err := s.mark(slot); err != nil {
			return err
		}
	}
	if err := fsys.SyncDir(s.cfg.Dir); err != nil {
		return err
	}
	for _, slot := range all {
		if err := moveCopy(&s.cfg.Config, s.marker(slot), slot); err != nil {
			return err
		}
		names, err := fsys.List(s.marker(slot))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		for _, name := range names {
			err = errors.Join(err, fsys.RemoveAll(vfs.Join(s.marker(slot), name)))
		}
		if err = errors.Join(err, fsys.RemoveAll(SlotDir(s.cfg.Dir, slot))); err != nil {
			return err
		}
	}
	return nil
}

// mark renames a slot's directory to a deletion marker. A slot without a directory needs no marker,
// because no manifest of this replica names a file of it.
func (s *Shard) mark(slot uint32) error {
	fsys := s.cfg.Segments.FS
	_, err := fsys.Stat(s.marker(slot))
	if errors.Is(err, fs.ErrNotExist) {
		err = fsys.Rename(SlotDir(s.cfg.Dir, slot), s.marker(slot))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		s.mu.Lock()
		s.deleted[slot] = true
		s.mu.Unlock()
	}
	return err
}

// pruneMarkers removes the deletion markers that a durable snapshot makes obsolete. It keeps them if a
// leader's manifest, which may name their partitions, was installed since or is pending.
func (s *Shard) pruneMarkers(durable *ShardManifest, restores uint64) error {
	if !s.stageMu.TryLock() {
		return nil
	}
	defer s.stageMu.Unlock()
	if s.restores != restores || s.stagedIndex >= s.applied.Load() {
		return nil
	}
	marked, err := s.listSlots(deletedSuffix)
	if err != nil || len(marked) == 0 {
		return err
	}
	named := make(map[uint32]bool, len(durable.Partitions))
	for _, m := range durable.Partitions {
		named[m.Slot] = true
	}
	for _, slot := range marked {
		if named[slot] || !durable.Used.has(slot) {
			continue
		}
		if err := s.cfg.Segments.FS.RemoveAll(s.marker(slot)); err != nil {
			return err
		}
		s.mu.Lock()
		delete(s.deleted, slot)
		s.mu.Unlock()
	}
	return nil
}

package partition

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// damagedDir holds a partition's quarantined segments, and their replacements while they are fetched.
const damagedDir = "damaged"

// CorruptError reports the segment that keeps a partition from being opened, as its manifest describes
// it.
type CorruptError struct {
	Dir     string // the partition's directory
	Segment seglog.SegmentInfo
	Active  bool // the segment is the manifest's newest
	Damage  *seglog.DamageError
}

func (e *CorruptError) Error() string { return e.Damage.Error() }
func (e *CorruptError) Unwrap() error { return e.Damage }

// corruptSegment returns the segment of st that an error of seglog.Open is about, or nil.
func corruptSegment(err error, dir string, st seglog.State) *CorruptError {
	var damage *seglog.DamageError
	if !errors.As(err, &damage) {
		return nil
	}
	for i, info := range st.Segments {
		if info.FileName() == filepath.Base(damage.File) {
			return &CorruptError{Dir: dir, Segment: info, Active: i == len(st.Segments)-1, Damage: damage}
		}
	}
	return nil
}

// RepairClosed replaces a corrupt segment of a partition that could not be opened. It accepts the
// fetched bytes only if they match the checksum in the partition's own manifest, and quarantines the
// old file.
func RepairClosed(fsys vfs.FS, ledger *diskspace.Ledger, dir string, segment seglog.SegmentInfo, fetch seglog.Fetch) error {
	return seglog.MendClosed(fsys, ledger, logDir(dir), vfs.Join(dir, damagedDir), segment, fetch)
}

// MakePlaceholder replaces a corrupt segment by a placeholder, so that the partition opens. Use it when
// the log start has passed the segment and no replica has a copy. See Config.Placeholder.
func MakePlaceholder(fsys vfs.FS, dir string, segment seglog.SegmentInfo) error {
	return seglog.StandIn(fsys, logDir(dir), vfs.Join(dir, damagedDir), segment)
}

// Repair is RepairClosed for an open partition; repaired is false if the segment is intact or no
// longer needed. Calls must not overlap.
func (s Storage) Repair(segment int64, fetch seglog.Fetch) (repaired bool, err error) {
	log, err := s.p.stored()
	if err != nil {
		return false, err
	}
	return log.Mend(segment, vfs.Join(s.p.cfg.Dir, damagedDir), fetch)
}

// SegmentFile returns the path of a segment's file, given its partition's directory.
func SegmentFile(dir string, segment, generation int64) string {
	return vfs.Join(logDir(dir), seglog.FileName(segment, generation))
}

// ReplacePrefix replaces the beginning of the log, which holds a corrupt segment, by another replica's
// segments (seglog.Log.Graft).
func (s Storage) ReplacePrefix(ctx context.Context, corrupt int64, from seglog.State, fetch seglog.Fetch) error {
	log, err := s.p.stored()
	if err != nil {
		return err
	}
	err = log.Graft(ctx, corrupt, from, fetch)
	s.p.freeSoon(log)
	return err
}

// ReadSegment reads part of a segment for another replica.
func (s Storage) ReadSegment(segment int64, b []byte, off int64) (n int, err error) {
	log, err := s.p.stored()
	if err != nil {
		return 0, err
	}
	pin := log.Pin()
	defer func() { err = errors.Join(err, pin.Close()) }()
	return pin.ReadAt(segment, b, off)
}

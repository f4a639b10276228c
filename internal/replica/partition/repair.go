package partition

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// damagedDir holds what was set aside of a replica's segments, and what was
// fetched in its place.
const damagedDir = "damaged"

// CorruptError says that a replica can't be opened because of one segment, and
// what that segment must be.
type CorruptError struct {
	Dir     string // the partition's
	Segment seglog.SegmentInfo
	Active  bool // it is the newest segment of the manifest
	Damage  *seglog.DamageError
}

func (e *CorruptError) Error() string { return e.Damage.Error() }
func (e *CorruptError) Unwrap() error { return e.Damage }

// damagedBy tells which segment of a State an error of seglog.Open is about.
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

// RepairClosed replaces a damaged segment of a replica that could not be opened by
// what fetch returns, if its checksum is that of the replica's own manifest. The
// damaged file is set aside in the replica's directory.
func RepairClosed(fsys vfs.FS, dir string, segment seglog.SegmentInfo, fetch seglog.Fetch) error {
	return seglog.MendClosed(fsys, logDir(dir), vfs.Join(dir, damagedDir), segment, fetch)
}

// StandIn makes a replica openable whose damaged segment lies below the group's log
// start by now, so that nobody has it any more. If it is the newest one, Config.StandIn
// must name it.
func MakePlaceholder(fsys vfs.FS, dir string, segment seglog.SegmentInfo) error {
	return seglog.StandIn(fsys, logDir(dir), vfs.Join(dir, damagedDir), segment)
}

// Repair is RepairClosed for an open replica; repaired is false if the segment is what
// it must be, or not needed any more. One Mend runs at a time.
func (s Storage) Repair(segment int64, fetch seglog.Fetch) (repaired bool, err error) {
	log, err := s.p.stored()
	if err != nil {
		return false, err
	}
	return log.Mend(segment, vfs.Join(s.p.cfg.Dir, damagedDir), fetch)
}

// SegmentFile is the name of a segment's file in a replica's directory.
func SegmentFile(dir string, segment, generation int64) string {
	return vfs.Join(logDir(dir), seglog.FileName(segment, generation))
}

// Graft replaces the beginning of the log, with a damaged segment in it, by another
// replica's segments (seglog.Log.Graft).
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

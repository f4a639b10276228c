package backup

import (
	"path/filepath"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// directoryOf returns the path of a place, or "" for a bucket.
func directoryOf(place Place) string {
	if where := place.String(); filepath.IsAbs(where) {
		return where
	}
	return ""
}

// modTime returns when an entry of a directory was last changed, by the file system's clock.
func modTime(place Place, name string) (t time.Time, ok bool) {
	if dir := directoryOf(place); dir != "" {
		if info, err := vfs.OS.Stat(filepath.Join(dir, name)); err == nil {
			return info.ModTime(), true
		}
	}
	return t, false
}

// hasLessFree reports whether a place is known to have fewer free bytes than a limit.
func hasLessFree(place Place, limit uint64) bool {
	dir := directoryOf(place)
	if dir == "" {
		return false
	}
	free, err := vfs.OS.Free(dir)
	return err == nil && free < limit
}

package backup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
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

// checkRemovable fails if a place is a directory in which this user may not delete one of the files.
// A bucket reveals that only to a deletion.
func checkRemovable(place Place, files []file) error {
	const writeAndSearch = 0o3
	dir := directoryOf(place)
	if dir == "" {
		return nil
	}
	for _, f := range files {
		parent := filepath.Dir(filepath.Join(dir, f.name))
		if err := syscall.Access(parent, writeAndSearch); errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
			return &fs.PathError{Op: "remove files in", Path: parent, Err: err}
		}
	}
	return nil
}

// makeLocksDirectory creates locks/ with the owner and mode of backups/, as far as it may. Otherwise a
// command that root runs would close it to the user who makes the backups.
func makeLocksDirectory(place Place) {
	dir := directoryOf(place)
	if dir == "" {
		return
	}
	path := filepath.Join(dir, locksPrefix)
	model, err := os.Stat(filepath.Join(dir, "backups"))
	if err != nil || os.Mkdir(path, model.Mode().Perm()) != nil {
		return // it exists, or the lock's write creates it or reports why not
	}
	// The location's owner could have replaced it by a link.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if owner, ok := model.Sys().(*syscall.Stat_t); ok && f.Chown(int(owner.Uid), int(owner.Gid)) != nil {
		_ = f.Chown(-1, int(owner.Gid)) // only root may change the user
	}
	_ = f.Chmod(model.Mode()) // some file systems have no modes
}

package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"strings"
	"syscall"
	"uuid"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// transitDir holds an invalid copy of the log in the data directory. One rename between it and wal/
// commits a move, so a release that knows no links finds the valid log or none.
const transitDir = "wal.moving"

// PlaceWAL moves the closed log to where UseWALDir wants it, and returns the directory of its files.
// The data directory must be claimed. After a crash, the next start may choose any place.
func (d *Dir) PlaceWAL(log *slog.Logger) (string, error) {
	own, at, err := d.findWAL()
	if err != nil {
		return "", err
	}
	from, to := cmp.Or(at, d.dir), cmp.Or(d.walDir, d.dir)
	if at != d.walDir && d.exists(d.Path("initialized")) {
		log.Info("moving the write-ahead log", "from", from, "to", to)
	}
	if at == "" || at != d.walDir {
		if own != nil {
			err = d.moveIn(*own, at)
		}
		if err == nil && d.walDir != "" {
			err = d.moveOut()
		}
	}
	if err != nil {
		return "", fmt.Errorf("move the write-ahead log from %s to %s: %w; correct that, or return to the former --wal-dir setting", from, to, err)
	}
	return vfs.Join(to, "wal"), nil
}

// moveIn brings the log back from the WAL directory at, unless that is "", and removes the link.
func (d *Dir) moveIn(own link, at string) error {
	if at != "" {
		lock, err := d.lockWALDir(at)
		if err != nil {
			return err
		}
		defer lock.Close()
		if err := d.copyLog(vfs.Join(at, "wal"), d.Path(transitDir)); err != nil {
			return err
		}
		own.Moving, own.Returning = true, true
		if err := own.write(d.fs, d.dir); err != nil {
			return err
		}
		if err := d.remove(d.dir, "wal"); err != nil { // findWAL saw no log in it
			return err
		}
		if err := d.fs.Rename(d.Path(transitDir), d.Path("wal")); err != nil {
			return err
		}
	}
	if err := d.fs.SyncDir(d.dir); err != nil {
		return err
	}
	return d.unlink("")
}

// moveOut moves the local log, if there is one yet, to d.walDir.
func (d *Dir) moveOut() error {
	if err := vfs.SyncParents(d.fs, d.walDir); err != nil {
		return err
	}
	for _, dir := range []string{d.dir, d.walDir} {
		if err := d.remove(dir, counterFile, transitDir); err != nil {
			return err
		}
	}
	own := link{Owner: d.ID, Dir: d.walDir, Token: uuid.New().String()}
	if err := own.write(d.fs, d.walDir); err != nil {
		return err
	}
	if err := d.copyLog(d.Path("wal"), vfs.Join(d.walDir, "wal")); err != nil {
		return err
	}
	if err := d.fs.SyncDir(d.walDir); err != nil {
		return err
	}
	own.Moving = true
	if err := own.write(d.fs, d.dir); err != nil {
		return err
	}
	if err := unlessMissing(d.fs.Rename(d.Path("wal"), d.Path(transitDir))); errors.Is(err, syscall.EBUSY) {
		return errors.Join(fmt.Errorf("%s is a mount point, and must be an ordinary directory", d.Path("wal")), d.unlink(""))
	} else if err != nil {
		return err
	}
	return d.fs.SyncDir(d.dir)
}

// confirmLink ends a move to d.walDir, and records that path. It is called before the node votes or
// acknowledges anything, once releases without links would refuse the data directory.
func (d *Dir) confirmLink() error {
	own, err := readLink(d.fs, d.dir)
	if own == nil {
		return err
	}
	// An earlier process may have ended right after a rename.
	if err := errors.Join(d.fs.SyncDir(d.dir), d.fs.SyncDir(d.walDir)); err != nil {
		return err
	}
	if err := d.remove(d.dir, transitDir); err != nil {
		return err
	}
	if own.Moving || own.Dir != d.walDir {
		own.Moving, own.Returning, own.Dir = false, false, d.walDir
		if err := own.write(d.fs, d.dir); err != nil {
			return err
		}
	}
	d.counters, err = openCounters(d.fs, d.dir, d.walDir)
	return err
}

// unlink clears the WAL directory if it is available, and then removes the data directory's link.
// With keepAs, the log stays in the WAL directory under that name.
func (d *Dir) unlink(keepAs string) error {
	own, err := readLink(d.fs, d.dir)
	if own == nil {
		return err
	}
	for _, dir := range []string{own.Dir, cmp.Or(d.walDir, own.Dir)} { // the mount point may have changed
		if found, _ := readLink(d.fs, dir); !own.matches(found) {
			continue
		}
		if keepAs != "" {
			if err := unlessMissing(d.fs.Rename(vfs.Join(dir, "wal"), vfs.Join(dir, keepAs))); err != nil {
				return err
			}
		}
		if err := d.remove(dir, "wal", counterFile+".tmp", counterFile, linkFile); err != nil {
			return err
		}
	}
	return d.remove(d.dir, transitDir, reserveFile, counterFile, linkFile)
}

// remove deletes names in dir durably and in order.
func (d *Dir) remove(dir string, names ...string) error {
	for _, name := range names {
		if err := errors.Join(d.fs.RemoveAll(vfs.Join(dir, name)), d.fs.SyncDir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// copyLog replaces the directory to with a synced copy of the log in from, without its spare files.
func (d *Dir) copyLog(from, to string) error {
	names, err := d.fs.List(from)
	if err := unlessMissing(err); err != nil {
		return err
	}
	if err := errors.Join(d.fs.RemoveAll(to), d.fs.MkdirAll(to)); err != nil {
		return err
	}
	buf := make([]byte, 64<<10)
	for _, name := range names {
		if !storeFile(name) || strings.HasSuffix(name, ".tmp") {
			continue
		}
		if err := copyFile(d.fs, vfs.Join(from, name), vfs.Join(to, name), buf); err != nil {
			return errors.Join(err, d.fs.RemoveAll(to)) // it may have filled the disk
		}
	}
	return d.fs.SyncDir(to)
}

func copyFile(fsys vfs.FS, from, to string, buf []byte) error {
	src, err := fsys.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := fsys.Create(to)
	if err != nil {
		return err
	}
	if _, err = io.CopyBuffer(io.NewOffsetWriter(dst, 0), io.NewSectionReader(src, 0, math.MaxInt64), buf); err == nil {
		err = dst.Sync()
	}
	return errors.Join(err, dst.Close())
}

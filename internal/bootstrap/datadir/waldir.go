package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
)

const linkFile = "wal-dir.json"

// link ties a data directory to a WAL directory (--wal-dir). Both hold it as linkFile, and the log is
// in wal/ of the latter. docs/adr/0051 explains the design.
type link struct {
	Owner identity.Identity `json:"owner"`
	Dir   string            `json:"dir"`   // absolute
	Token string            `json:"token"` // new each time that the log leaves the data directory
	// Moving is set in the data directory during a move in either direction. If that directory has
	// a log meanwhile, it is the valid one.
	Moving bool `json:"moving,omitempty"`
	// Returning says that the move is into the data directory.
	Returning bool `json:"returning,omitempty"`
}

// readLink returns nil if dir has no link.
func readLink(fsys vfs.FS, dir string) (*link, error) {
	name, l := vfs.Join(dir, linkFile), new(link)
	buf, err := vfs.ReadSealed(fsys, name, 1<<16)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if corrupt := (*vfs.DamageError)(nil); err != nil && !errors.As(err, &corrupt) {
		return nil, fmt.Errorf("%w; check that %s is a directory that the node may read", err, dir)
	}
	if err != nil || json.Unmarshal(buf, l) != nil || l.Dir == "" || l.Token == "" {
		return nil, fmt.Errorf("%s is corrupt: --data-dir and --wal-dir both have this file, so replace it with the other one", name)
	}
	return l, nil
}

func (l link) write(fsys vfs.FS, dir string) error {
	buf, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return vfs.WriteSealed(fsys, vfs.Join(dir, linkFile), buf)
}

func (l *link) matches(other *link) bool { return l != nil && other != nil && l.Token == other.Token }

// LinkedWALDir returns the WAL directory that a data directory names, or "" if it has none.
func LinkedWALDir(fsys vfs.FS, dir string) (string, error) {
	l, err := readLink(fsys, dir)
	if l == nil {
		return "", err
	}
	return l.Dir, nil
}

// CheckWALDir returns the refusals of UseWALDir without changing anything, for a caller that would
// otherwise change the cluster before it opens the directory. id is zero for a new data directory.
func CheckWALDir(fsys vfs.FS, dir, walDir string, id identity.Identity) error {
	d := &Dir{fs: fsys, dir: dir, ID: id, walDir: walDir}
	if d.exists(d.Path(movingFile)) {
		return nil // Open completes the quarantine first
	}
	_, _, err := d.findWAL()
	return err
}

// UseWALDir checks that the log is available and may be kept in walDir, and locks that directory.
// An empty walDir stands for the data directory. PlaceWAL moves the log.
func (d *Dir) UseWALDir(walDir string) (err error) {
	if walDir != "" {
		if d.walDir, err = filepath.Abs(walDir); err != nil {
			return err
		}
	}
	if _, _, err := d.findWAL(); err != nil || walDir == "" {
		return err
	}
	d.walLock, err = d.lockWALDir(d.walDir)
	return err
}

func (d *Dir) lockWALDir(dir string) (lock io.Closer, err error) {
	if err = d.fs.MkdirAll(dir); err == nil {
		lock, err = d.fs.Lock(vfs.Join(dir, "LOCK"))
	}
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("WAL directory %s is in use by another process: stop it, or give this node a --wal-dir of its own", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("WAL directory %s is not writable: %w; give it to the node's user, and add it to ReadWritePaths= of a systemd unit", dir, err)
	}
	return lock, nil
}

// findWAL returns the data directory's link, and the WAL directory that holds the valid log, which is
// "" if the log is local. It fails if the log is missing or outdated, or d.walDir cannot take it.
func (d *Dir) findWAL() (own *link, at string, err error) {
	if own, err = readLink(d.fs, d.dir); err != nil {
		return nil, "", err
	}
	var target *link
	if d.walDir != "" {
		if target, err = readLink(d.fs, d.walDir); err != nil {
			return nil, "", err
		}
		if !own.matches(target) {
			if err := d.checkVacant(target); err != nil {
				return nil, "", err
			}
		}
	}
	if own == nil {
		return nil, "", nil
	}
	if own.Owner != d.ID {
		return nil, "", fmt.Errorf("%s belongs to (%s), and the directory's identity.json is missing or different: restore the data directory, or %s", d.Path(linkFile), own.Owner, rebuildRemedy)
	}
	at = own.Dir
	if own.matches(target) { // the device may have a new mount point
		at = d.walDir
	}
	switch local, err := d.hasLog(d.dir); {
	case err != nil:
		return nil, "", err
	case local && own.Moving:
		return own, "", d.checkUnusedSince(own, at)
	case local:
		return nil, "", fmt.Errorf("the write-ahead log was moved to %s, and %s holds another one: remove the latter if it is an old copy, or %s", own.Dir, d.Path("wal"), rebuildRemedy)
	}
	return own, at, d.checkLinked(own, at)
}

const rebuildRemedy = "empty both --data-dir and --wal-dir to have the node rebuilt from the others"

// checkLinked checks that dir holds the log of a link.
func (d *Dir) checkLinked(own *link, dir string) error {
	found, err := readLink(d.fs, dir)
	if err != nil {
		return err
	}
	begun, err := d.hasLog(dir)
	if err != nil {
		return err
	}
	if !own.matches(found) || !begun && d.exists(d.Path("initialized")) {
		return fmt.Errorf("the write-ahead log of data directory %s is missing from %s: mount its device, or set --wal-dir to where it is now; if it is lost, %s", d.dir, dir, rebuildRemedy)
	}
	return d.compareCounters(dir)
}

// checkVacant checks that d.walDir, whose link is found, holds nothing that a move would destroy.
func (d *Dir) checkVacant(found *link) error {
	switch {
	case found == nil:
	case d.ID == identity.Identity{}:
		return fmt.Errorf("WAL directory %s belongs to (%s), and data directory %s is new: mount that node's data directory, or give this node a --wal-dir of its own; if that node's data is lost, empty the WAL directory too", d.walDir, found.Owner, d.dir)
	case found.Owner != d.ID:
		return fmt.Errorf("WAL directory %s belongs to (%s), not to this node (%s): mount this node's device, or give it a --wal-dir of its own", d.walDir, found.Owner, d.ID)
	case d.exists(vfs.Join(d.walDir, counterFile)):
		return fmt.Errorf("WAL directory %s holds a log of this node that data directory %s does not use, so one of them is an old copy: mount the current one, or empty the WAL directory if it is the old one", d.walDir, d.dir)
	default:
		return nil // an interrupted move left a copy that was never used
	}
	names, err := d.fs.List(d.walDir)
	for _, name := range names {
		if name != "LOCK" && name != linkFile+".tmp" && !strings.HasPrefix(name, keptPrefix) {
			return fmt.Errorf("WAL directory %s holds %s but no %s: set --wal-dir to this node's WAL directory, or to an empty one", d.walDir, name, linkFile)
		}
	}
	return unlessMissing(err)
}

func (d *Dir) hasLog(dir string) (bool, error) {
	begun, err := wal.Begun(d.fs, vfs.Join(dir, "wal"))
	return begun, unlessMissing(err)
}

// exists is false only if name is known to be missing.
func (d *Dir) exists(name string) bool {
	_, err := d.fs.Stat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

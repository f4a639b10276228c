package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	keptPrefix = "damaged-"
	movingFile = "rebuilding.json"
)

// moving is movingFile. While it is there, the data is on its way into another
// directory: whoever opens this one ends that first.
type moving struct {
	Into string            `json:"into"`
	Next identity.Identity `json:"next"` // of the emptied directory
}

func QuarantineName(at time.Time) string { return keptPrefix + at.UTC().Format("20060102T150405Z") }

// Quarantined lists what was set aside before.
func (d *Dir) Quarantined() ([]string, error) {
	names, err := d.fs.List(d.dir)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, keptPrefix) }), err
}

// RemoveQuarantined deletes one of Quarantined, with its part in the WAL directory.
func (d *Dir) RemoveQuarantined(name string) error {
	if d.walDir != "" {
		if err := d.fs.RemoveAll(vfs.Join(d.walDir, name)); err != nil {
			return err
		}
	}
	return d.fs.RemoveAll(d.Path(name))
}

// Quarantine moves all that belongs to this incarnation into a directory of its own, and
// begins another incarnation of the same node. After a crash at any point the next
// openDataDir completes it.
func (d *Dir) Quarantine(now time.Time) (into string, err error) {
	next := identity.Identity{ClusterID: d.ID.ClusterID, NodeID: d.ID.NodeID, Incarnation: uuid.New().String()}
	m := moving{Into: QuarantineName(now), Next: next}
	buf, err := json.Marshal(m)
	if err != nil {
		return "", err
	}
	if err := vfs.WriteSealed(d.fs, d.Path(movingFile), buf); err != nil {
		return "", err
	}
	return d.Path(m.Into), d.endMove()
}

// endMove completes setAside, if it was begun.
func (d *Dir) endMove() error {
	buf, err := vfs.ReadSealed(d.fs, d.Path(movingFile), 1<<12)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var m moving
	if err == nil {
		err = json.Unmarshal(buf, &m)
	}
	if err == nil && !strings.HasPrefix(m.Into, keptPrefix) {
		err = errors.New("it names no directory")
	}
	if err != nil {
		return fmt.Errorf("%s: %w; its corrupt data was being quarantined: start with an empty directory", d.Path(movingFile), err)
	}
	if id, ok, err := identity.Load(d.fs, d.dir); err != nil || !ok || id != m.Next {
		if err := d.unlink(m.Into); err != nil {
			return err
		}
		if err := d.move(m.Into); err != nil {
			return err
		}
		if err := identity.Save(d.fs, d.dir, m.Next); err != nil {
			return err
		}
	}
	if err := d.fs.Remove(d.Path(movingFile)); err != nil {
		return err
	}
	d.ID, d.Claimed = m.Next, true
	return d.fs.SyncDir(d.dir)
}

// move moves the identity first: without it the stores are refused, by an older
// version too.
func (d *Dir) move(into string) error {
	if err := d.fs.MkdirAll(d.Path(into)); err != nil {
		return err
	}
	for _, name := range append([]string{"identity.json", "initialized", ProducerFile, "wal", "boltdb"}, storeDirs...) {
		if err := d.fs.Rename(d.Path(name), d.Path(into, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if name != "identity.json" {
			continue
		}
		if err := d.fs.SyncDir(d.dir); err != nil {
			return err
		}
	}
	return errors.Join(d.fs.SyncDir(d.Path(into)), d.fs.SyncDir(d.dir))
}

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"strings"
	"uuid"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A large view.json names a series of change files, which are numbered from 1. Each has the format of
// view.json, with only the keys that have changed since the file before. They are written atomically and
// in order, so any file that is malformed, or missing before the last, means corruption. So does a
// missing directory. Files of another series belong to an earlier view.json, and are ignored.

const (
	changesDir = "view-changes"
	// seriesKeys is the number of keys from which a view gets change files. Below it, the syncs cost more
	// than the bytes.
	seriesKeys = 500
	// blockBytes is what a file takes on disk at least.
	blockBytes = 4 << 10
)

// changeSeries is the state of the change files after the last save. The zero value has no room.
type changeSeries struct {
	id    string
	files int
	room  int // bytes until the files are as large as view.json, which is then rewritten
}

func changeFile(dir, series string, number int) string {
	return vfs.Join(dir, changesDir, fmt.Sprintf("%s.%d.json", series, number))
}

// unsavedLocked returns what to save next, and whether that is the whole view. s.saving is held too.
// With last, no change file is to follow.
func (s *Store) unsavedLocked(last bool) (p picture, whole bool) {
	p.memory = s.memory
	changed := s.unsaved
	s.unsaved = nil
	if !last && len(s.items) >= seriesKeys && s.View().Level.Level >= featurelevel.Merges {
		s.unsaved = map[string]bool{}
	}
	if s.unsaved == nil || changed == nil || s.series.room <= 0 {
		if p.items = maps.Clone(s.items); s.unsaved != nil {
			p.series = uuid.New().String()
		}
		return p, true
	}
	p.items = make(map[string]item, len(changed))
	for rel := range changed {
		if it, exists := s.items[rel]; exists {
			p.items[rel] = it
		} else {
			p.deleted = append(p.deleted, rel)
		}
	}
	return p, false
}

// savesChanges reports whether the last save has left room for a change file.
func (s *Store) savesChanges() bool {
	s.saving.Lock()
	defer s.saving.Unlock()
	return s.series.id != "" && s.series.room > 0
}

func (s *Store) noteUnsavedLocked(rel string) {
	if s.unsaved != nil {
		s.unsaved[rel] = true
	}
}

// write makes a result of unsavedLocked durable. After an error, the next save is a whole one.
func (s *Store) write(p picture, whole bool) error {
	fsys, dir, series := s.opts.FS, s.opts.Dir, s.series
	s.series = changeSeries{}
	data, err := encodePicture(s.keys, p)
	if err != nil {
		return err
	}
	if whole {
		series = changeSeries{id: p.series, room: len(data)}
		err = series.begin(fsys, dir, data)
	} else {
		err = series.add(fsys, dir, data)
	}
	if err == nil {
		s.series = series
	}
	return err
}

// begin writes view.json, and removes the change files of earlier ones.
func (c *changeSeries) begin(fsys vfs.FS, dir string, data []byte) error {
	changes := vfs.Join(dir, changesDir)
	if c.id != "" {
		if err := errors.Join(fsys.MkdirAll(changes), fsys.SyncDir(dir)); err != nil {
			return err
		}
	}
	if err := vfs.WriteSealed(fsys, vfs.Join(dir, diskName), data); err != nil {
		return err
	}
	if c.id == "" {
		return fsys.RemoveAll(changes)
	}
	names, err := fsys.List(changes)
	for _, name := range names {
		err = cmp.Or(err, fsys.RemoveAll(vfs.Join(changes, name)))
	}
	return err
}

func (c *changeSeries) add(fsys vfs.FS, dir string, data []byte) error {
	c.files, c.room = c.files+1, c.room-max(len(data), blockBytes)
	return vfs.WriteSealed(fsys, changeFile(dir, c.id, c.files), data)
}

// readPicture reads view.json and its change files; ok is false when there is no view.json. Zero keys
// match any cluster.
func readPicture(fsys vfs.FS, dir string, keys Keys) (p picture, ok bool, err error) {
	if p, ok, err = readViewFile(fsys, vfs.Join(dir, diskName), keys); !ok || p.series == "" {
		return p, ok, err
	}
	names, err := fsys.List(vfs.Join(dir, changesDir))
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %w", errDamaged, err)
	}
	if err != nil {
		return picture{}, false, fmt.Errorf("list the view's change files: %w", err)
	}
	files := 0
	for _, name := range names {
		if strings.HasPrefix(name, p.series+".") && strings.HasSuffix(name, ".json") {
			files++
		}
	}
	for i := range files {
		name := changeFile(dir, p.series, i+1)
		change, ok, err := readViewFile(fsys, name, keys)
		if err == nil && !ok {
			err = fmt.Errorf("%s: %w: it is missing", name, errDamaged)
		}
		if err != nil {
			return picture{}, false, err
		}
		p.memory = change.memory
		maps.Copy(p.items, change.items)
		for _, rel := range change.deleted {
			delete(p.items, rel)
		}
	}
	p.series = ""
	return p, true, nil
}

package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// ErrLost says that another program has taken a file away. Writes to its open descriptor still succeed.
var ErrLost = errors.New("was deleted, moved, truncated or replaced while the node was running")

// Missing reports whether an error proves that a name leads to no file.
func Missing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
}

// Watched remembers which files some names stand for, from when they are created, renamed or opened for
// writing through it until they are removed through it. Calls that change one such name must not overlap.
type Watched struct {
	*Counted
	watches, neverShrinks func(name string) bool

	mu    sync.Mutex
	files map[string]*watchedFile
}

type watchedFile struct{ info fs.FileInfo }

// NewWatched watches the names that watches selects. Their files should stay open, because some file
// systems renumber closed ones. A file that neverShrinks selects is also lost when it is truncated.
func NewWatched(base *Counted, watches, neverShrinks func(name string) bool) *Watched {
	return &Watched{Counted: base, watches: watches, neverShrinks: neverShrinks, files: make(map[string]*watchedFile)}
}

// Check returns ErrLost if a watched name no longer stands for its file. It may overlap with any call.
func (w *Watched) Check() error {
	w.mu.Lock()
	files := maps.Clone(w.files)
	w.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		info, err := w.Stat(name)
		was := files[name].info
		if lost := Missing(err) || err == nil && (differ(was, info) || info.Size() < was.Size() && w.neverShrinks(name)); !lost {
			continue
		}
		w.mu.Lock()
		current := w.files[name] == files[name]
		w.mu.Unlock()
		if current {
			return fmt.Errorf("%s %w", name, ErrLost)
		}
	}
	return nil
}

// differ is false on a file system whose files have no identity.
func differ(a, b fs.FileInfo) bool {
	if inode, ok := a.Sys().(*memInode); ok {
		return b.Sys() != inode
	}
	return os.SameFile(a, a) && !os.SameFile(a, b)
}

func (w *Watched) remember(name string) {
	if !w.watches(name) {
		return
	}
	if info, err := w.Stat(name); err == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.files[filepath.Clean(name)] = &watchedFile{info}
	}
}

// forget stops watching a name and those below it.
func (w *Watched) forget(name string) {
	name = filepath.Clean(name)
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.files, func(file string, _ *watchedFile) bool {
		rest, ok := strings.CutPrefix(file, name)
		return ok && (rest == "" || rest[0] == filepath.Separator)
	})
}

// OpenWrite implements FS.
func (w *Watched) OpenWrite(name string) (File, error) {
	defer w.remember(name)
	return w.Counted.OpenWrite(name)
}

// Create implements FS.
func (w *Watched) Create(name string) (File, error) {
	defer w.remember(name)
	return w.Counted.Create(name)
}

// Rename implements FS. The files of a renamed directory are not watched until they are opened again.
func (w *Watched) Rename(oldName, newName string) error {
	w.forget(oldName)
	w.forget(newName)
	defer w.remember(newName)
	return w.Counted.Rename(oldName, newName)
}

// Remove implements FS.
func (w *Watched) Remove(name string) error {
	w.forget(name)
	return w.Counted.Remove(name)
}

// RemoveAll implements FS.
func (w *Watched) RemoveAll(name string) error {
	w.forget(name)
	return w.Counted.RemoveAll(name)
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// dir is a Place in a directory.
type dir struct {
	fs   vfs.FS
	root string
}

func openDir(path string) (Place, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	return &dir{vfs.OS, abs}, nil
}

func (d *dir) String() string { return d.root }

func (d *dir) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

// Put implements Place.
func (d *dir) Put(_ context.Context, name string, data []byte) (err error) {
	path := d.path(name)
	for range 3 { // Delete may remove the directory while it is empty
		if err = d.makeParents(filepath.Dir(path)); err == nil {
			err = vfs.WriteFileAtomic(d.fs, path, data)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

// Delete implements Place. It also removes directories that become empty, below the top level.
func (d *dir) Delete(ctx context.Context, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	path := d.path(name)
	if err := d.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(path)
	for depth := strings.Count(name, "/"); depth > 1 && d.fs.Remove(parent) == nil; depth-- {
		parent = filepath.Dir(parent)
	}
	if err := d.fs.SyncDir(parent); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil // another call has removed it, and syncs its parent
}

// makeParents makes a directory and its parents, durably.
func (d *dir) makeParents(path string) error {
	if _, err := d.fs.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if parent := filepath.Dir(path); parent != path {
		if err := d.makeParents(parent); err != nil {
			return err
		}
	}
	if err := d.fs.MkdirAll(path); err != nil {
		return err
	}
	return d.fs.SyncDir(filepath.Dir(path))
}

// Get implements Place.
func (d *dir) Get(_ context.Context, name string, limit int64) ([]byte, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readAll(f, limit)
}

func readAll(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("%w: more than %d bytes", errTooLong, limit)
	}
	return data, err
}

// temporarySuffix ends the name of a file while Put writes it.
const temporarySuffix = ".tmp"

// List implements Place. What a crash left half written is not listed.
func (d *dir) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	return d.walk(ctx, prefix, func(name string, info fs.FileInfo) error {
		if strings.HasSuffix(name, temporarySuffix) {
			return nil
		}
		return each(name, info.Size())
	})
}

// walk visits the files under a prefix, and skips those that are deleted meanwhile.
func (d *dir) walk(ctx context.Context, prefix string, each func(name string, info fs.FileInfo) error) error {
	return filepath.WalkDir(d.path(prefix), func(path string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			err = ctx.Err()
		}
		if err != nil || e.IsDir() {
			return err
		}
		name, err := filepath.Rel(d.root, path)
		if err != nil {
			return err
		}
		return each(filepath.ToSlash(name), info)
	})
}

// halfWritten returns the temporary files that Put left behind before a time.
func (d *dir) halfWritten(ctx context.Context, before time.Time) (all []file, err error) {
	collect := func(name string, info fs.FileInfo) error {
		target, temporary := strings.CutSuffix(name, temporarySuffix)
		if temporary && info.ModTime().Before(before) && parseFile(strings.TrimSuffix(target, encryptedSuffix), 0).kind != foreignFile {
			all = append(all, file{name: name, bytes: info.Size()})
		}
		return nil
	}
	err = errors.Join(d.walk(ctx, "backups/", collect), d.walk(ctx, "data/", collect))
	return all, err
}

// directoryOf returns the directory that stores a place, encrypted or not.
func directoryOf(place Place) (*dir, bool) {
	if e, ok := place.(*encrypted); ok {
		place = e.inner
	}
	d, ok := place.(*dir)
	return d, ok
}

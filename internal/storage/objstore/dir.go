package objstore

import (
	"context"
	"crypto/md5"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	// An object is written as NAME.tmp/RANDOM.tmp, and then renamed. So each writer has its own file, and
	// Delete finds those of crashed writers without a listing. Earlier releases wrote the file NAME.tmp.
	temporarySuffix = ".tmp"
	copyBytes       = 1 << 20
	createTries     = 100
)

type dir struct {
	fs   vfs.FS
	root string
}

// Dir returns the store in a directory, which the first write creates. Several processes may share it.
func Dir(fsys vfs.FS, root string) Store { return newCancellable(&dir{fsys, filepath.Clean(root)}) }

func (d *dir) String() string { return d.root }

func (d *dir) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

// Put implements Store.
func (d *dir) Put(ctx context.Context, name string, data []byte) (err error) {
	for range 3 { // a backup must survive a concurrent prune of the same name
		err = d.write(ctx, name, func(f vfs.File) error {
			_, err := f.WriteAt(data, 0)
			return err
		})
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

// Upload implements Store.
func (d *dir) Upload(ctx context.Context, name string, data *io.SectionReader, sum [md5.Size]byte) error {
	return d.write(ctx, name, func(f vfs.File) error {
		hash, buf := md5.New(), make([]byte, min(data.Size(), copyBytes))
		for pos := int64(0); pos < data.Size(); pos += copyBytes {
			if err := ctx.Err(); err != nil {
				return err
			}
			block := buf[:min(data.Size()-pos, copyBytes)]
			if n, err := data.ReadAt(block, pos); n < len(block) {
				return fmt.Errorf("read the data: %w", err)
			}
			hash.Write(block)
			if _, err := f.WriteAt(block, pos); err != nil {
				return err
			}
		}
		if have := [md5.Size]byte(hash.Sum(nil)); have != sum {
			return fmt.Errorf("the data has the MD5 sum %x, not %x", have, sum)
		}
		return nil
	})
}

// write stores what fill writes. It fails if the object is deleted meanwhile.
func (d *dir) write(ctx context.Context, name string, fill func(vfs.File) error) error {
	path := d.path(name)
	temporary := filepath.Join(path+temporarySuffix, rand.Text()+temporarySuffix)
	f, err := d.create(temporary)
	if err == nil {
		if err = fill(f); err == nil {
			err = f.Sync()
		}
		err = errors.Join(err, f.Close())
	}
	if err == nil {
		err = ctx.Err()
	}
	if err == nil {
		err = d.fs.Rename(temporary, path)
	}
	if err != nil {
		_ = d.fs.Remove(temporary) // or else Delete does
	}
	_ = d.fs.Remove(filepath.Dir(temporary)) // fails if another writer uses it
	// All parents, because another writer may have created one and not synced it yet.
	for depth, parent := strings.Count(name, "/"), path; depth >= 0 && err == nil; depth-- {
		parent = filepath.Dir(parent)
		err = d.fs.SyncDir(parent)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// create creates a temporary file and its directories.
func (d *dir) create(path string) (f vfs.File, err error) {
	if err := d.makeDurably(d.root); err != nil {
		return nil, err
	}
	_ = d.fs.Remove(filepath.Dir(path)) // it may be a file of an earlier release
	for range createTries {             // other calls remove directories while they are empty
		if err = d.fs.MkdirAll(filepath.Dir(path)); err == nil {
			f, err = d.fs.Create(path)
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return f, err
}

// makeDurably makes a directory and its parents.
func (d *dir) makeDurably(path string) error {
	if _, err := d.fs.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if parent := filepath.Dir(path); parent != path {
		if err := d.makeDurably(parent); err != nil {
			return err
		}
	}
	if err := d.fs.MkdirAll(path); err != nil {
		return err
	}
	return d.fs.SyncDir(filepath.Dir(path))
}

// Delete implements Store. It also removes directories that become empty, below the top level.
func (d *dir) Delete(_ context.Context, name string) error {
	path := d.path(name)
	if err := d.fs.RemoveAll(path + temporarySuffix); err != nil {
		return err
	}
	return d.remove(name)
}

func (d *dir) remove(name string) error {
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

// Get implements Store.
func (d *dir) Get(_ context.Context, name string, limit int64) ([]byte, error) {
	f, err := d.fs.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, tooLong(limit)
	}
	data := make([]byte, size)
	return data, readAt(f, data, 0)
}

// ReadRange implements Store.
func (d *dir) ReadRange(_ context.Context, name string, buf []byte, pos int64) error {
	f, err := d.fs.Open(d.path(name))
	if err != nil {
		return err
	}
	defer f.Close()
	return readAt(f, buf, pos)
}

func readAt(f vfs.File, buf []byte, pos int64) error {
	switch n, err := f.ReadAt(buf, pos); {
	case n == len(buf):
		return nil
	case errors.Is(err, io.EOF):
		return tooShort(pos + int64(len(buf)))
	default:
		return err
	}
}

package objstore

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// List implements Store.
func (d *dir) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	return d.walk(ctx, "", []string{prefix}, func(name string, info fs.FileInfo) error {
		if info.IsDir() || strings.HasSuffix(name, temporarySuffix) {
			return nil
		}
		return each(name, info.Size())
	})
}

// DeleteUnfinished removes what crashed writes have left under a prefix, which List does not show.
// Running writes there may fail. Only a directory from Open or Dir has anything to remove.
func DeleteUnfinished(ctx context.Context, s Store, prefix string) error {
	d, ok := backend(s).(*dir)
	if !ok {
		return nil
	}
	return unwrap(s).(*cancellable).calls.run(ctx, func() error { return d.deleteUnfinished(ctx, prefix) })
}

func (d *dir) deleteUnfinished(ctx context.Context, prefix string) error {
	return d.walk(ctx, "", []string{prefix}, func(name string, info fs.FileInfo) error {
		if info.IsDir() {
			_ = d.remove(name) // it may have hidden or new files
		} else if strings.HasSuffix(name, temporarySuffix) {
			return d.remove(name)
		}
		return nil
	})
}

// ListUnfinished calls each for the temporary files under a prefix, with the object that they were to
// become. Delete accepts their names. Only a directory has any.
func ListUnfinished(ctx context.Context, s Store, prefix string, each func(name, object string, info fs.FileInfo)) error {
	d, ok := backend(s).(*dir)
	if !ok {
		return nil
	}
	return d.walk(ctx, "", []string{prefix}, func(name string, info fs.FileInfo) error {
		if object, ok := strings.CutSuffix(name, temporarySuffix); ok && !info.IsDir() {
			object, _, _ = strings.Cut(object, temporarySuffix+"/")
			each(name, object, info)
		}
		return nil
	})
}

// walk visits the files and empty directories at or below some entries of a directory, in the order
// of names. It skips what is deleted meanwhile, and follows no symbolic links.
func (d *dir) walk(ctx context.Context, parent string, entries []string, visit func(name string, info fs.FileInfo) error) error {
	var keys []string // a directory sorts like the names in it
	infos := make(map[string]fs.FileInfo, len(entries))
	for _, entry := range entries {
		key := path.Join(parent, entry)
		info, err := vfs.Lstat(d.fs, d.path(key))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		if info.IsDir() {
			key += "/"
		}
		keys, infos[key] = append(keys, key), info
	}
	slices.Sort(keys)
	for _, key := range keys {
		var children []string
		name, err := strings.TrimSuffix(key, "/"), ctx.Err()
		if err == nil && infos[key].IsDir() {
			children, err = d.fs.List(d.path(name))
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) && strings.HasSuffix(name, temporarySuffix) {
				continue // another user's unfinished write holds no object either
			}
		}
		if err == nil && len(children) > 0 {
			err = d.walk(ctx, name, children, visit)
		} else if err == nil {
			err = visit(name, infos[key])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

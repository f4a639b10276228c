package seglog

import (
	"errors"
	"io/fs"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Clone puts the segments of the pin's State, which SyncTo has made durable, into a new directory.
// The caller syncs the directory. Sealed segments become hard links where the file system has them,
// so the log must never again be opened at a State in which one of them is shorter.
func (p *Pin) Clone(dir string) error {
	l, st := p.log, p.State()
	if err := l.fs.MkdirAll(dir); err != nil {
		return err
	}
	for i, info := range st.Segments {
		from, to := vfs.Join(l.dir, info.FileName()), vfs.Join(dir, info.FileName())
		err := errors.ErrUnsupported
		if st.Sealed || i < len(st.Segments)-1 {
			err = vfs.Link(l.fs, from, to)
		}
		if errors.Is(err, errors.ErrUnsupported) {
			err = copySegment(l.fs, from, to, info.Bytes)
		} else if index := info.key().fileName(indexSuffix); err == nil {
			if err = vfs.Link(l.fs, vfs.Join(l.dir, index), vfs.Join(dir, index)); errors.Is(err, fs.ErrNotExist) {
				err = nil // it is made when it is needed
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func copySegment(fsys vfs.FS, from, to string, bytes int64) error {
	f, err := fsys.Open(from)
	if err != nil {
		return err
	}
	return errors.Join(copyFile(fsys, f, to, bytes), f.Close())
}

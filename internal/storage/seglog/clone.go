package seglog

import (
	"errors"
	"io/fs"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Clone puts the durable segments of a State from one directory into a new one, which the caller
// syncs. Sealed segments become hard links where the file system has them, so the original must never
// again be opened at a State in which one of them is shorter.
func Clone(fsys vfs.FS, from, to string, st State) error {
	if err := fsys.MkdirAll(to); err != nil {
		return err
	}
	starts, err := readStartMarkers(fsys, from)
	for _, start := range starts {
		err = errors.Join(err, createStartMarker(fsys, to, start))
	}
	if err != nil {
		return err
	}
	st = st.withStartMarkers(starts)
	for i, info := range st.Segments {
		linked, err := linkOrCopy(fsys, from, to, info, st.Sealed || i < len(st.Segments)-1)
		if index := info.key().fileName(indexSuffix); linked {
			if err = vfs.Link(fsys, vfs.Join(from, index), vfs.Join(to, index)); errors.Is(err, fs.ErrNotExist) {
				err = nil // it is made when it is needed
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Preload puts what a closed log has of the State want into a staging directory. Stage then verifies
// those bytes, and fetches only the rest. Segments that differ are copied, so that Stage cannot
// truncate the original.
func Preload(fsys vfs.FS, from, staged string, have, want State) error {
	if err := makeDir(fsys, staged); err != nil {
		return err
	}
	for _, info := range have.Segments {
		wanted, ok := want.Segment(info.Base)
		if _, err := fsys.Stat(vfs.Join(staged, info.FileName())); !ok || wanted.key() != info.key() || err == nil {
			continue
		}
		whole, err := hasLength(fsys, vfs.Join(from, info.FileName()), info.Bytes)
		if whole {
			_, err = linkOrCopy(fsys, from, staged, info, wanted == info)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func linkOrCopy(fsys vfs.FS, fromDir, toDir string, info SegmentInfo, mayLink bool) (linked bool, err error) {
	from, to := vfs.Join(fromDir, info.FileName()), vfs.Join(toDir, info.FileName())
	if mayLink {
		if err := vfs.Link(fsys, from, to); !errors.Is(err, errors.ErrUnsupported) {
			return err == nil, err
		}
	}
	f, err := fsys.Open(from)
	if err != nil {
		return false, err
	}
	return false, errors.Join(copyFile(fsys, f, to, info.Bytes), f.Close())
}

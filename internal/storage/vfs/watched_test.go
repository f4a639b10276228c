package vfs

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestWatchedNoticesOnlyChangesByOthers(t *testing.T) {
	create := func(fsys FS, dir string) error {
		return errors.Join(fsys.MkdirAll(dir), WriteFileAtomic(fsys, Join(dir, "a.wal"), nil))
	}
	isLog := func(name string) bool { return filepath.Ext(name) == ".wal" }
	for name, change := range map[string]func(FS, string) error{
		"deleted":  func(fsys FS, dir string) error { return fsys.Remove(Join(dir, "a.wal")) },
		"emptied":  FS.RemoveAll,
		"moved":    func(fsys FS, dir string) error { return fsys.Rename(dir, dir+".old") },
		"replaced": create,
		"covered":  func(fsys FS, dir string) error { return errors.Join(fsys.Rename(dir, dir+".old"), create(fsys, dir)) },
	} {
		for _, base := range []FS{OS, NewMem()} {
			for _, own := range []bool{false, true} {
				w := NewWatched(NewCounted(base, func(_, _ string) {}), isLog, isLog)
				dir, through, want := Join(t.TempDir(), "log"), base, ErrLost
				if own {
					through, want = w, nil
				}
				expect.NoError(t, create(w, dir), w.RemoveAll(Join(dir, "a")), w.Check(), change(through, dir))
				if err := w.Check(); !errors.Is(err, want) {
					t.Errorf("%s on %T, own change %t: got %v, want %v", name, base, own, err, want)
				}
			}
		}
	}
}

package seglog

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// TestUnreadableSector: the newest segment lies on a sector that can't be read. That is
// damage, of an open log and of one that is to be opened, and it is mended: what is
// written again the disk puts elsewhere.
func TestUnreadableSector(t *testing.T) {
	mem := dirs(t)
	const name = "p/log/00000000000000000000.log"
	var bad atomic.Bool
	fsys := vfs.NewFail(mem, func(op vfs.Op, file string) error {
		switch {
		case file != name:
		case op == vfs.OpWrite, op == vfs.OpRename:
			bad.Store(false)
		case op == vfs.OpRead && bad.Load():
			return syscall.EIO
		}
		return nil
	})
	opts := Options{FS: fsys, Dir: "p/log", Writer: tinyWriter(t)}
	l := mustOpen(t, opts, State{})
	fill(t, l, 30, 1)
	st := l.State()
	if err := l.SyncTo(st); err != nil {
		t.Fatal(err)
	}
	whole := readFileOf(t, mem, name)
	fetch := func(_ int64, p []byte, off int64) (int, error) { return copy(p, whole[off:]), nil }

	bad.Store(true)
	if mended, err := l.Mend(0, "p/damaged", fetch); err != nil || !mended {
		t.Fatalf("open: mended %t, %v", mended, err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	bad.Store(true)
	_, err := Open(opts, st)
	if damage := (*DamageError)(nil); !errors.As(err, &damage) || damage.File != name {
		t.Fatalf("opened: %v", err)
	}
	if err := MendClosed(fsys, nil, "p/log", "p/damaged", st.Segments[0], fetch); err != nil {
		t.Fatal(err)
	}
	mustOpen(t, opts, st)
	if string(readFileOf(t, mem, name)) != string(whole) {
		t.Error("the file is not what it was")
	}
}

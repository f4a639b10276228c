package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// runNode starts and stops as a node does. It fails unless the log holds the value want, and then
// stores next. running may be nil.
func runNode(fsys vfs.FS, dir, walDir string, want, next uint64, running func(*Dir)) (err error) {
	d, err := Open(fsys, dir, "wal")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if err = d.UseWALDir(walDir); err == nil && !d.Claimed {
		err = d.Claim("cluster", 7)
	}
	if err != nil {
		return err
	}
	at, err := d.PlaceWAL(slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	log, err := wal.Open(wal.Options{FS: fsys, Dir: at, Identity: d.ID, FileSize: 64 << 10})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if err := errors.Join(fsys.MkdirAll(d.Path("manifests")), fsys.MkdirAll(d.Path("partitions")), fsys.SyncDir(dir), d.Initialized("wal")); err != nil {
		return err
	}
	if got, _ := log.Group(1).GetUint64([]byte("value")); got != want {
		return fmt.Errorf("the log holds %d, want %d", got, want)
	}
	if running != nil {
		running(d)
	}
	return log.Group(1).SetUint64([]byte("value"), next)
}

// eachCrash ends action at each of its changes to a copy of base, and passes what is left to check:
// after a power loss, after a partial one, and after the death of the process alone.
func eachCrash(t *testing.T, base *vfs.Mem, action func(vfs.FS) error, check func(*vfs.Mem) error) {
	t.Helper()
	seed := testseed.For(t)
	for step := int64(0); ; step++ {
		mem := base.Image(nil)
		var count atomic.Int64
		err := action(vfs.NewFail(mem, func(op vfs.Op, _ string) error {
			switch op {
			case vfs.OpSync, vfs.OpSyncDir, vfs.OpRename, vfs.OpWrite:
				count.Add(1)
			}
			if count.Load() > step {
				return vfs.ErrCrashed
			}
			return nil
		}))
		for i, left := range []*vfs.Mem{mem.Image(nil), mem.Image(rand.New(rand.NewPCG(seed, uint64(step)))), mem} {
			if err := check(left); err != nil {
				t.Fatalf("crash %d at step %d: %v", i, step, err)
			}
		}
		if count.Load() <= step {
			must(t, err)
			return
		}
	}
}

func TestWALMoveSurvivesCrashes(t *testing.T) {
	for _, c := range []struct {
		from, to string
		value    uint64 // 0: a new node
	}{{"", "/a", 0}, {"", "/a", 1}, {"/a", "", 1}, {"/a", "/b", 1}} {
		for _, then := range []string{c.from, c.to} {
			t.Run(fmt.Sprint(c, " then ", then), func(t *testing.T) {
				base := vfs.NewMem()
				if c.value > 0 {
					must(t, runNode(base, "/data", c.from, 0, c.value, nil))
				}
				eachCrash(t, base, func(fsys vfs.FS) error { return runNode(fsys, "/data", c.to, c.value, c.value, nil) }, func(mem *vfs.Mem) error {
					if err := runNode(mem, "/data", then, c.value, 2, nil); err != nil {
						return err
					}
					mem.Crash(nil)
					if _, err := mem.Stat("/data/wal"); then != "" && err == nil {
						return errors.New("an earlier release would find an outdated log")
					}
					return runNode(mem, "/data", c.to, 2, 3, nil)
				})
			})
		}
	}
}

func TestQuarantineKeepsTheLogOnItsDevice(t *testing.T) {
	base, name := vfs.NewMem(), QuarantineName(time.Time{})
	must(t, runNode(base, "/data", "/a", 0, 1, nil))
	eachCrash(t, base, func(fsys vfs.FS) error {
		d, err := Open(fsys, "/data", "wal")
		if err != nil {
			return err
		}
		_, err = d.Quarantine(time.Time{})
		return errors.Join(err, d.Close())
	}, func(mem *vfs.Mem) error {
		if d := (&Dir{fs: mem}); !d.exists("/data/"+movingFile) && !d.exists("/data/"+name) {
			return runNode(mem, "/data", "/a", 1, 2, nil)
		}
		return runNode(mem, "/data", "/a", 0, 2, func(d *Dir) {
			kept := d.exists("/a/" + name + "/bounds")
			if must(t, d.RemoveQuarantined(name)); !kept || d.exists("/a/"+name) {
				t.Errorf("the quarantined log was not kept (%t) or not removed", !kept)
			}
		})
	})
}

func TestWALDirRefusals(t *testing.T) {
	for name, c := range map[string]struct{ replace, with, walDir, want string }{
		"not mounted":             {"a", "empty", "a", "is missing from"},
		"not mounted, no setting": {"a", "empty", "", "is missing from"},
		"not mounted, moved":      {"a", "empty", "new", "is missing from"},
		"emptied log":             {"a/wal", "empty", "a", "is missing from"},
		"another node's":          {"a", "other-a", "a", "not to this node"},
		"other files":             {"a", "local-data", "a", "but no wal-dir.json"},
		"old log":                 {"a", "old-a", "a", "is an older copy than data"},
		"old log, no setting":     {"a", "old-a", "", "is an older copy than data"},
		"old data":                {"data", "old-data", "a", "is an older copy than WAL"},
		"data from before":        {"data", "local-data", "a", "one of them is an old copy"},
		"data from the move":      {"data", "moving-data", "a", "is an older copy than WAL"},
		"wiped data":              {"data", "empty", "a", "is new"},
		"second log":              {"data/wal", "local-data/wal", "a", "holds another one"},
		"corrupt link":            {"a/" + linkFile, "old-a/" + counterFile, "a", "is corrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			clone := func(from, to string) error { return os.CopyFS(to, os.DirFS(from)) }
			cloneAtCommit := vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
				if op == vfs.OpRename && name == "data/wal" {
					return clone("data", "moving-data")
				}
				return nil
			})
			must(t, os.MkdirAll("empty/lost+found", 0o700), clone("empty", "a"), runNode(vfs.OS, "other", "other-a", 0, 9, nil),
				runNode(vfs.OS, "data", "", 0, 1, nil), clone("data", "local-data"),
				runNode(cloneAtCommit, "data", "a", 1, 2, nil), clone("data", "old-data"), clone("a", "old-a"),
				runNode(vfs.OS, "data", "a", 2, 3, nil),
				unlessMissing(os.Rename(c.replace, "current")), os.Rename(c.with, c.replace))
			if err := runNode(vfs.OS, "data", c.walDir, 3, 3, nil); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			must(t, os.RemoveAll(c.replace), unlessMissing(os.Rename("current", c.replace)), runNode(vfs.OS, "data", c.walDir, 3, 4, nil))
			_, err := os.Stat(cmp.Or(c.walDir, "data") + "/wal/bounds")
			must(t, err)
		})
	}
}

func TestWALDirChangesItsMountPoint(t *testing.T) {
	mem := vfs.NewMem()
	must(t, runNode(mem, "/data", "/a", 0, 1, nil), mem.Rename("/a", "/b"), runNode(mem, "/data", "/b", 1, 2, nil), runNode(mem, "/data", "", 2, 3, nil))
}

func TestTwoNewNodesCannotShareAWALDir(t *testing.T) {
	mem := vfs.NewMem()
	first, err := Open(mem, "/first", "wal")
	must(t, err)
	must(t, first.UseWALDir("/a"))
	if err := runNode(mem, "/second", "/a", 0, 1, nil); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Fatal(err)
	}
}

func FuzzWALDirFiles(f *testing.F) {
	f.Add(encodeCounter(7))
	f.Add(vfs.Seal([]byte(`{"dir":"/a","token":"t"}`)))
	f.Fuzz(func(t *testing.T, b []byte) {
		mem := vfs.NewMem()
		must(t, vfs.WriteFileAtomic(mem, "/"+linkFile, b), vfs.WriteFileAtomic(mem, "/"+counterFile, b))
		if l, err := readLink(mem, "/"); err == nil && (l == nil || l.Dir == "" || l.Token == "") {
			t.Errorf("accepted the link %+v", l)
		}
		if n, ok := readCounter(mem, "/"); ok && string(encodeCounter(n)) != string(b) {
			t.Errorf("accepted the counter %x", b)
		}
	})
}

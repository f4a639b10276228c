package datadir

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
)

// claimed returns an open data directory with an identity and empty files.
func claimed(t *testing.T, fsys vfs.FS, files ...string) *Dir {
	d, err := Open(fsys, "/data", "wal")
	must(t, err)
	must(t, d.Claim("cluster", 7))
	for _, name := range files {
		must(t, fsys.MkdirAll(filepath.Dir(d.Path(name))), WriteMark(fsys, d.Path(name), ""))
	}
	return d
}

func TestOnlyStoreFilesNeedAnIdentity(t *testing.T) {
	for name, opens := range map[string]bool{"wal/notes": true, "wal/bounds": false, "wal/x.tmp": false, "manifests/0a.manifests": false} {
		mem := vfs.NewMem()
		must(t, claimed(t, mem, name).Close(), mem.Remove("/data/identity.json"))
		_, err := Open(mem, "/data", "wal")
		expect.That(name, err == nil).Is(t, name, opens)
	}
}

func TestBoltDBMayBeEmptyWithoutSegments(t *testing.T) {
	for name, used := range map[string]bool{"1/log/x": true, "1/4/log/x": true, "1/staged/x": false, "1.freed/log/x": false} {
		mem := vfs.NewMem()
		d := claimed(t, mem, "partitions/"+name, "boltdb/notes")
		must(t, mem.MkdirAll("/data/partitions/1/3/log"))
		expect.That(d.emptied("boltdb")).Is(t, used, nil)
		must(t, d.Initialized("boltdb"))
		expect.That(d.emptied("boltdb")).Is(t, false, nil)
		expect.That(HasSegments(mem, "/none")).Is(t, false, nil)
	}
}

func TestQuarantineWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, disk *testdisk.Disk) {
		d, name := claimed(t, disk, "wal/bounds", "partitions/1/log/x"), QuarantineName(time.Time{})
		old := d.ID
		if !disk.Try(t, "^(open|read) /data/identity", func() error { _, err := d.Quarantine(time.Time{}); return err }) {
			return
		}
		disk.Mem.Crash(nil)
		expect.That(disk.List(d.Path(name))).Is(t, "[identity.json partitions wal]", nil)
		expect.That(Owner(disk, "/data")).Is(t, d.ID, true, nil)
		for into, want := range map[string]any{name: nil, "elsewhere": expect.Error} {
			text := fmt.Sprintf(`{"into":%q,"next":{"cluster_id":"cluster","node":7,"incarnation":%q}}`, into, d.ID.Incarnation)
			expect.That(vfs.WriteSealed(disk, d.Path(movingFile), []byte(text)), CheckWALDir(disk, "/data", "/", old), d.endMove()).Is(t, nil, nil, want)
		}
		expect.That(Owner(disk, d.Path(name))).Is(t, old, true, nil)
	})
}

func TestWALMoveWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, disk *testdisk.Disk) {
		d := claimed(t, disk, "wal/bounds", "wal/spare.tmp", "wal/notes")
		if !disk.Try(t, "^stat|^(open|read) .*counter$", func() error {
			if err := d.UseWALDir("/a"); err != nil {
				return err
			}
			if _, err := d.PlaceWAL(slog.New(slog.DiscardHandler)); err != nil {
				return err
			}
			return d.Initialized("wal")
		}) {
			return
		}
		disk.Mem.Crash(nil)
		expect.That(disk.List("/a/wal")).Is(t, "[bounds]", nil)
		expect.That(LinkedWALDir(disk, "/data")).Is(t, "/a", nil)
	})
}

func TestCheckWALDir(t *testing.T) {
	mem := vfs.NewMem()
	expect.That(LinkedWALDir(mem, "/data")).Is(t, "", nil)
	must(t, runNode(mem, "/data", "/a", 0, 1, nil))
	id, _, _ := Owner(mem, "/data")
	expect.That(CheckWALDir(mem, "/data", "/a", id), CheckWALDir(mem, "/data", "/a", identity.Identity{})).Is(t, nil, expect.Error)
	for _, dir := range []string{"/data/", "/a/"} {
		for _, text := range []string{"torn", `{"dir":"/a"}`, `{"token":"t"}`, `{"dir":"/a","token":"t","moving":1}`} {
			image := mem.Image(nil)
			must(t, vfs.WriteFileAtomic(image, dir+counterFile, []byte(text)), CheckWALDir(image, "/data", "/a", id), vfs.WriteFileAtomic(image, dir+linkFile, []byte(text)))
			expect.That(LinkedWALDir(image, dir)).Is(t, "", expect.Error)
		}
	}
	must(t, runNode(mem, "/data", "", 1, 2, nil))
	expect.That(mem.List("/a")).Is(t, "[]", nil)
	busy := &Dir{fs: vfs.NewFail(mem, func(op vfs.Op, name string) error {
		if op == vfs.OpRename && name == "/data/wal" {
			return syscall.EBUSY
		}
		return nil
	}), dir: "/data", walDir: "/a"}
	expect.That(busy.moveOut(), busy.exists("/data/"+linkFile), runNode(mem, "/data", "", 2, 3, nil)).Is(t, expect.Error, false, nil)
}

func TestReserveLeavesRoomForEtcd(t *testing.T) {
	disk := testdisk.New()
	k, used := NewDisk(claimed(t, disk)), disk.Mem.Used()
	expect.That(k.Stalled(), (*Disk)(nil).Stalled()).Is(t, false, false)
	disk.Break("^preallocate", syscall.ENOSPC)
	expect.That(k.keepReserve(), k.dir.exists("/data/"+reserveFile)).Is(t, nil, false)
	disk.Break("", nil)
	for enough := range int64(2) {
		disk.Mem.SetCapacity(used + reserveBytes + EtcdFree - 1 + enough)
		expect.That(k.keepReserve(), disk.Mem.Used()-used).Is(t, nil, enough*reserveBytes)
	}
	disk.Count("")
	expect.That(k.keepReserve(), disk.Count("")).Is(t, nil, 0)
}

package datadir

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/manifest"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/pkg/replication"
)

func TestDataDirIsGuarded(t *testing.T) {
	made := func(t *testing.T) string {
		t.Helper()
		dir := t.TempDir()
		d, err := Open(vfs.OS, dir, "wal")
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Claim("cluster", 7); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"wal", "manifests", "partitions"} {
			if err := os.MkdirAll(filepath.Join(dir, name, "x"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.WriteFile(filepath.Join(dir, "wal", "1.wal"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := d.Initialized(replication.StoreWAL); err != nil {
			t.Fatal(err)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	for what, c := range map[string]struct {
		spoil func(dir string) error
		want  string // in the error; empty is none
	}{
		"as it was":              {func(string) error { return nil }, ""},
		"without its log":        {func(dir string) error { return os.RemoveAll(filepath.Join(dir, "wal")) }, "has lost its wal"},
		"with an emptied log":    {func(dir string) error { return os.Remove(filepath.Join(dir, "wal", "1.wal")) }, "has an empty wal"},
		"without its manifests":  {func(dir string) error { return os.RemoveAll(filepath.Join(dir, "manifests")) }, "has lost its manifests"},
		"without its identity":   {func(dir string) error { return os.Remove(filepath.Join(dir, "identity.json")) }, "but no identity.json"},
		"with a broken identity": {func(dir string) error { return os.WriteFile(filepath.Join(dir, "identity.json"), []byte("{}"), 0o600) }, "incomplete identity"},
	} {
		t.Run(what, func(t *testing.T) {
			dir := made(t)
			if err := c.spoil(dir); err != nil {
				t.Fatal(err)
			}
			d, err := Open(vfs.OS, dir, "wal")
			if c.want == "" {
				if err != nil {
					t.Fatal(err)
				}
				if d.ID.NodeID != 7 || d.ID.ClusterID != "cluster" {
					t.Fatalf("identity is %s", d.ID)
				}
				if _, err := Open(vfs.OS, dir, "wal"); err == nil || !strings.Contains(err.Error(), "in use by another process") {
					t.Fatalf("opened twice: %v", err)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, want an error with %q", err, c.want)
			}
		})
	}
}

// TestEmptiedBoltDB: raft-boltdb has no file until there is a replica. Segments without
// one would be taken for what a crash has left, and deleted.
func TestEmptiedBoltDB(t *testing.T) {
	for what, c := range map[string]struct {
		files   []string
		refused bool
	}{
		"no replica yet":             {nil, false},
		"a replica that is begun":    {[]string{"partitions/7/replica.json"}, false},
		"a replica that is removed":  {[]string{"partitions/7.removed/log/0.log"}, false},
		"a replica with its file":    {[]string{"partitions/7/log/0.log", "boltdb/7.db"}, false},
		"a replica without":          {[]string{"partitions/7/log/0.log"}, true},
		"the last one, half removed": {[]string{"partitions/7/log/0.log", "boltdb/" + boltMark}, false},
		"another disk mounted there": {[]string{"partitions/7/log/0.log", "boltdb/lost+found/x"}, true},
	} {
		t.Run(what, func(t *testing.T) {
			d := &Dir{fs: vfs.OS, dir: t.TempDir()}
			err := errors.Join(d.Claim("cluster", 7), d.Initialized(replication.StoreWAL)) // without the mark
			for _, name := range append([]string{replication.StoreBoltDB}, storeDirs...) {
				err = errors.Join(err, d.fs.MkdirAll(d.Path(name)))
			}
			for _, name := range c.files {
				err = errors.Join(err, d.fs.MkdirAll(filepath.Dir(d.Path(name))), os.WriteFile(d.Path(name), nil, 0o600))
			}
			if err != nil {
				t.Fatal(err)
			}
			if d, err = Open(vfs.OS, d.dir, replication.StoreBoltDB); err == nil {
				err = d.Close()
			}
			if refused := err != nil && strings.Contains(err.Error(), "has an empty boltdb"); refused != c.refused || !refused && err != nil {
				t.Fatalf("got %v, want refused: %t", err, c.refused)
			}
		})
	}
}

// TestDamagedIdentity: whose a data directory is, is known to its stores too.
func TestDamagedIdentity(t *testing.T) {
	dir := t.TempDir()
	open := func() *Dir {
		t.Helper()
		d, err := Open(vfs.OS, dir, "wal")
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	d := open()
	if err := d.Claim("cluster", 7); err != nil {
		t.Fatal(err)
	}
	want := d.ID
	s, err := manifest.Open(manifest.Options{FS: vfs.OS, Dir: d.Path("manifests"), Identity: want, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Close(), d.Close()); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "identity.json")
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	b[bytes.IndexByte(b, '7')] ^= 1
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if d = open(); d.ID != want || d.Corrupt == nil || d.Corrupt.File != name {
		t.Errorf("found %s, damaged: %v; want %s", d.ID, d.Corrupt, want)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if d = open(); d.ID != want || d.Corrupt != nil {
		t.Errorf("then found %s, damaged: %v", d.ID, d.Corrupt)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	unreadable := vfs.NewFail(vfs.OS, func(op vfs.Op, file string) error {
		if op == vfs.OpRead && file == name {
			return syscall.EIO
		}
		return nil
	})
	if d, err = Open(unreadable, dir, "wal"); err != nil || d.ID != want || d.Corrupt == nil {
		t.Errorf("on a sector that can't be read: %v", err)
	}
}

// A node whose disk is new to the others after a power loss is rebuilt; two at once
// would cost the partitions their majority.
func TestNewDataDirOutlivesPowerLoss(t *testing.T) {
	for seed := range testseed.Each(t, 20) {
		disk := vfs.NewMem()
		d, err := Open(disk, "/var/lib/raftsman", "wal")
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Claim("cluster", 7); err != nil {
			t.Fatal(err)
		}
		left := disk.Image(rand.New(rand.NewPCG(seed, 0)))
		again, err := Open(left, "/var/lib/raftsman", "wal")
		if err != nil {
			t.Fatal(err)
		}
		if again.ID != d.ID {
			t.Errorf("seed %d: the directory belongs to %+v after a power loss, want %+v", seed, again.ID, d.ID)
		}
	}
}

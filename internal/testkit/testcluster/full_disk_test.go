package testcluster

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// reserveOnlyDisk is a tightDisk that gains the space of the write-ahead log's reserve.
type reserveOnlyDisk struct{ tightDisk }

func (d *reserveOnlyDisk) Free(dir string) (uint64, error) {
	if _, err := os.Stat(filepath.Join(d.dir, "wal", "reserve.tmp")); err != nil && d.full.Load() {
		return walFileSize, nil
	}
	return d.tightDisk.Free(dir)
}

// TestRecoveryOfAFullDisk: retention and the deletion of a group free active segments, although the disk has no
// space but the write-ahead log's reserve.
func TestRecoveryOfAFullDisk(t *testing.T) {
	t.Parallel()
	disk := new(reserveOnlyDisk)
	defer disk.full.Store(false)
	disk.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
		if op != vfs.OpWrite || !disk.full.Load() || strings.Contains(name, "/wal/") {
			return nil
		}
		if _, err := os.Stat(filepath.Join(disk.dir, "wal", "reserve.tmp")); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return syscall.ENOSPC
	})
	s := startSharded(t, 1, func(cfg *node.Config) {
		cfg.FS, disk.dir, cfg.UpkeepInterval = disk, cfg.DataDir, 50*time.Millisecond
	})
	stores := func(text string) bool {
		found := false
		_ = filepath.WalkDir(filepath.Join(disk.dir, "partitions"), func(name string, _ fs.DirEntry, _ error) error {
			content, _ := os.ReadFile(name) // files come and go
			found = found || strings.Contains(string(content), text)
			return nil
		})
		return found
	}
	_, err := s.admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
	mustSucceed(t, err)
	s.written["orders"] = []int{0}
	s.write("orders", 1)
	record, metadata := string(valueOf("orders", 0, 0)), "metadata of the commit"
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: 1, LeaderEpoch: -1, Metadata: metadata})
	testwait.True(t, "a commit", func() bool { return s.admin.CommitAllOffsets(t.Context(), "billing", offsets) == nil })
	testwait.True(t, "segments on disk", func() bool { return stores(record) && stores(metadata) })

	disk.full.Store(true)
	_, err = s.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.bytes", Value: new("0")}}, "orders")
	mustSucceed(t, err)
	testwait.True(t, "the record to go", func() bool { return !stores(record) })
	_, err = s.admin.DeleteGroup(t.Context(), "billing")
	mustSucceed(t, err)
	testwait.True(t, "the commit to go", func() bool { return !stores(metadata) })
}

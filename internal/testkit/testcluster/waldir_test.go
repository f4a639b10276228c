package testcluster

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// fillableDir is a file system on which one directory can report that it is full.
type fillableDir struct {
	vfs.FS
	dir  string
	full atomic.Bool
}

func (f *fillableDir) Free(dir string) (uint64, error) {
	if f.full.Load() && strings.HasPrefix(dir, f.dir) {
		return 0, nil
	}
	return f.FS.Free(dir)
}

func TestWALDir(t *testing.T) {
	t.Parallel()
	disk, other, walDir := &fillableDir{FS: vfs.OS, dir: t.TempDir()}, t.TempDir(), ""
	c := Start(t, 1, func(cfg *node.Config) {
		cfg.FS, cfg.WALDir, cfg.DefaultReplicationFactor = disk, walDir, 1
		cfg.WAL = node.WAL{FileSize: 2 << 20, SizeLimit: 16 << 20}
	})
	places := []string{other, "", disk.dir}
	for i, place := range places {
		client := c.Client(kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "numbers", Value: []byte{'0' + byte(i)}}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.Stop(1)
		walDir = place
		c.Restart(1)
		if _, err := os.Stat(filepath.Join(c.dataDir(1), "wal")); (err == nil) != (place == "") {
			t.Fatalf("with WALDir %q, looking for a log in the data directory: %v", place, err)
		}
	}
	checkNumbers(t, consume(t, c, "numbers", len(places)), len(places))
	for _, full := range []bool{true, false} {
		disk.full.Store(full)
		testwait.True(t, "readiness to follow the log's disk", func() bool {
			return strings.Contains(c.Member(1).Node.Status(), "--wal-dir is nearly full") == full
		})
	}
}

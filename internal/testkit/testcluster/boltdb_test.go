package testcluster

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestLostBoltFile: a replica whose raft-boltdb file is gone is not taken for a new one, and
// has all its records when the file is back.
func TestLostBoltFile(t *testing.T) {
	t.Parallel()
	var refused atomic.Bool
	c := Start(t, 1, func(cfg *node.Config) {
		cfg.RaftStore = node.RaftStoreBoltDB
		cfg.Logger = slog.New(slog.NewTextHandler(eachLine(func(line string) {
			if strings.Contains(line, ".db, is gone") {
				refused.Store(true)
			}
		}), nil))
	})
	if err := c.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "numbers", Value: []byte("0")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c.Stop(1)
	files, err := filepath.Glob(filepath.Join(c.Member(1).cfg.DataDir, "boltdb", "*.db"))
	if err != nil {
		t.Fatal(err)
	}
	rename := func(from, to string) {
		t.Helper()
		for _, name := range files {
			if err := os.Rename(name+from, name+to); err != nil {
				t.Fatal(err)
			}
		}
	}
	rename("", ".away")
	c.launch(1)
	testwait.True(t, "the replica to be refused", refused.Load)
	c.Stop(1)
	rename(".away", "")
	c.Restart(1)
	checkNumbers(t, consume(t, c, "numbers", 1), 1)
}

func TestRetentionFreesSpaceWithBolt(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, func(cfg *node.Config) { cfg.RaftStore = node.RaftStoreBoltDB })
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"segment.bytes": new("1048576")}, "short")
	mustSucceed(t, err)
	fill(t, client, "short", 0, 64) // 4 MiB
	c.Stop(1)                       // which writes the segments
	c.Restart(1)
	var segments []string
	testwait.True(t, "three segment files", func() bool {
		segments, _ = filepath.Glob(filepath.Join(c.dataDir(1), "partitions", "*", "log", "*.log"))
		return len(segments) >= 3
	})
	mustSucceed(t, set(t.Context(), admin, "short", "retention.bytes", "1"))
	testwait.True(t, "the removal of "+segments[0], func() bool {
		_, err := os.Stat(segments[0])
		return os.IsNotExist(err)
	})
}

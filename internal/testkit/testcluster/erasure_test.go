package testcluster

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// findInFiles returns an error if a file of the nodes contains a value, or cannot be read.
func findInFiles(c *Cluster, value string, nodes ...int32) (found error) {
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if at := bytes.Index(b, []byte(value)); at >= 0 {
			return fmt.Errorf("%s holds %.24q", path, b[at:])
		}
		return err
	}
	for _, id := range nodes {
		for _, dir := range []string{c.Member(id).cfg.DataDir, c.Member(id).cfg.WALDir} {
			if dir != "" && found == nil {
				found = filepath.WalkDir(dir, visit)
			}
		}
	}
	return found
}

func TestRemovedValuesLeaveAllFiles(t *testing.T) {
	t.Parallel()
	for name, shards := range map[string]int{"shards": 1, "own raft groups": -1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			walDir := t.TempDir()
			s := startSharded(t, 3, func(cfg *node.Config) {
				cfg.ShardsPerNode, cfg.WALMaxAge = shards, 10*time.Second
				if cfg.NodeID == 2 {
					cfg.WALDir = walDir
				}
			})
			s.create("kept", 3)
			s.write("kept", 2)
			produce := func(topic string, value []byte) {
				mustSucceed(t, s.client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: value}).FirstErr())
			}
			for _, topic := range []string{"compacted", "expired", "trimmed", "deleted"} {
				s.create(topic, 1)
				produce(topic, []byte("PERSONAL-"+topic))
				for id := int32(1); id <= 3; id++ {
					testwait.True(t, "the value to be stored", func() bool { return findInFiles(s.Cluster, "PERSONAL-"+topic, id) != nil })
				}
			}
			s.Stop(3)

			ctx := t.Context()
			produce("compacted", nil)
			mustSucceed(t, set(ctx, s.admin, "compacted", "cleanup.policy", "compact"))
			mustSucceed(t, set(ctx, s.admin, "compacted", "max.compaction.lag.ms", "1000"))
			mustSucceed(t, set(ctx, s.admin, "expired", "retention.ms", "1000"))
			trimmed, err := s.admin.DeleteRecords(ctx, kadm.Offsets{"trimmed": {0: {Topic: "trimmed", At: 1}}})
			mustSucceed(t, errors.Join(err, trimmed.Error()))
			_, err = s.admin.DeleteTopic(ctx, "deleted")
			mustSucceed(t, err)

			wait := testwait.Within(time.Minute)
			wait.For(t, "erasure on the running nodes", func() error { return findInFiles(s.Cluster, "PERSONAL-", 1, 2) })
			s.Restart(3)
			wait.For(t, "erasure on the node that was down", func() error { return findInFiles(s.Cluster, "PERSONAL-", 3) })
			s.Stop(1)
			s.write("kept", 1)
			s.read("kept")
		})
	}
}

func TestLateErasureIsReported(t *testing.T) {
	t.Parallel()
	o := startOperated(t, 2, func(cfg *node.Config) { cfg.WALMaxAge, cfg.DrainTimeout = 20*time.Second, -1 })
	o.createTopic("t", 1)
	mustSucceed(t, o.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr())
	o.Stop(2)
	o.Stop(1)
	o.Restart(1)
	o.await(1, "cluster health -o json", 3, "wal-erasure-late", "1 replica cannot apply")
	o.Restart(2)
	o.await(1, "cluster health", 0)
}

package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestDebugFindsPartitionsInShards(t *testing.T) {
	clitest.ClearEnv(t)
	var dir string
	c := testcluster.Start(t, 1, func(cfg *node.Config) { dir, cfg.ShardsPerNode, cfg.DrainTimeout = cfg.DataDir, 1, -1 })
	t.Setenv("RAFTSMAN_BROKERS", c.Member(1).Node.KafkaAddr())
	expectLine(t, 0, "", "topic create fruit tools -p 2")
	expectLine(t, 0, "apple\n", "produce fruit -p 1")
	expectLine(t, 0, "hammer\n", "produce tools -p 1")
	c.Stop(1)
	only := func(line string, says ...string) {
		t.Helper()
		out := expectLine(t, 0, "", "debug "+line+" --topic fruit/1 -o json", append(says, `"partition":"fruit/1"`)...)
		if strings.Contains(out, "tools") || strings.Contains(out, "hammer") || strings.Contains(out, "fruit/0") {
			t.Errorf("%s shows other partitions:\n%s", line, out)
		}
	}
	only("wal "+dir, `"items: 1"`, `"gaps":0`)
	only("manifest "+dir, `"topic":"fruit"`)
	expectLine(t, 0, "", "debug wal --summary --topic fruit "+dir, "fruit/0", "fruit/1", "1 group")

	// Each source of names is enough by itself.
	for _, kept := range []string{"view.json", "manifests", "wal"} {
		copied := t.TempDir()
		err := os.CopyFS(filepath.Join(copied, "partitions"), os.DirFS(filepath.Join(dir, "partitions")))
		if err = errors.Join(err, os.Rename(filepath.Join(dir, kept), filepath.Join(copied, kept))); err != nil {
			t.Fatal(err)
		}
		segments, _ := filepath.Glob(filepath.Join(copied, "partitions/*/*/log/*.log"))
		only("segment --records "+copied, "apple")
		only("segment --records "+strings.Join(segments, " "), "apple")
	}
}

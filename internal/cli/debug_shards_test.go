package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestDebugFindsPartitionsInShards(t *testing.T) {
	clitest.ClearEnv(t)
	dirs := make(map[int32]string)
	c := testcluster.Start(t, 3, func(cfg *node.Config) { dirs[cfg.NodeID], cfg.ShardsPerNode, cfg.DrainTimeout = cfg.DataDir, 1, -1 })
	t.Setenv("RAFTSMAN_BROKERS", c.Member(1).Node.KafkaAddr())
	expectLine(t, 0, "", "topic create orders fruit -p 6 -r 3")
	next, shard := nextReplica(t)
	var fruit []health.Partition
	i := -1
	testwait.True(t, "a partition in the shard of orders/0", func() bool {
		out, _ := execute(t, "partition", "list", "--topic", "fruit", "-o", "json")
		if json.Unmarshal([]byte(out), &fruit) == nil {
			i = slices.IndexFunc(fruit, func(p health.Partition) bool { return fmt.Sprint(p.Shard) == shard && p.Leader > 0 })
		}
		return i >= 0
	})
	name, dir := fmt.Sprint("fruit/", fruit[i].Partition), dirs[fruit[i].Leader]
	expectLine(t, 0, "apple\n", fmt.Sprint("produce fruit -p ", fruit[i].Partition))
	expectLine(t, 0, "hammer\n", "produce orders -p 0")
	expectLine(t, 0, "", "partition transfer orders/0 --to "+next) // the split writes manifests
	testwait.True(t, "the shard's manifest", func() bool {
		out, _ := execute(t, "debug", "manifest", dir)
		return strings.Contains(out, name)
	})
	c.Stop(fruit[i].Leader)

	only := func(line string, says ...string) {
		t.Helper()
		out := expectLine(t, 0, "", "debug "+line+" -o json --topic "+name, append(says, `"partition":"`+name+`"`)...)
		if strings.Contains(out, "orders/") || strings.Contains(out, "hammer") {
			t.Errorf("%s shows other partitions:\n%s", line, out)
		}
	}
	only("wal "+dir, `"items: 1"`, `"gaps":0`)
	only("manifest "+dir, `"topic":"fruit"`)
	expectLine(t, 0, "", "debug wal --summary -o json "+dir, `"partitions":[`, name)
	expectLine(t, 0, "", "debug segment --records --topic orders "+dir, "orders/0", "hammer")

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

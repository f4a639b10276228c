package cli

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// expectCommand checks a command's exit code and a part of its output, whose spacing is ignored.
func expectCommand(t *testing.T, line string, wantCode int, want string) (stdout string) {
	t.Helper()
	out, errs, code := typed(t.Context(), line)
	if code != wantCode || !strings.Contains(strings.Join(strings.Fields(out+errs), " "), want) {
		t.Fatalf("%s: exit code %d, want %d and %q in\n%s%s", line, code, wantCode, want, out, errs)
	}
	return out
}

func stopAtOnce(cfg *node.Config) { cfg.DrainTimeout = -1 }

func TestClusterResize(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 4, stopAtOnce)
	t.Setenv("RAFTSMAN_HTTP", c.Member(1).Node.HTTPAddr())
	partitions := func() (list []health.Partition) {
		if err := json.Unmarshal([]byte(expectCommand(t, "partition list -o json", 0, "")), &list); err != nil {
			t.Fatal(err)
		}
		return list
	}
	expectCommand(t, "topic create orders -p 4 -r 2", 0, "created")
	testwait.True(t, "node 1 to see all nodes and the topic", func() bool {
		out, _, _ := typed(t.Context(), "cluster resize 2 --dry-run")
		return strings.Contains(out, "3,4") && strings.Contains(out, "replica")
	})
	expectCommand(t, "cluster resize --yes 1", exitcode.Refused, "replication factor of orders exceeds the 1 node")
	expectCommand(t, "cluster resize --yes 9", 0, "readmit - decommission -")
	expectCommand(t, "ops list -o json", 0, "[]")

	expectCommand(t, "cluster resize --yes 2 --timeout 3m", 0, "decommission 3,4")
	for _, p := range partitions() {
		if slices.Max(p.Replicas) > 2 {
			t.Errorf("%s is on nodes %v", p.TP(), p.Replicas)
		}
	}
	expectCommand(t, "cluster resize --yes 2 --timeout 3m", 0, "readmit - decommission -")
	testwait.True(t, "health to name the decommissioned node", func() bool {
		out, _, _ := typed(t.Context(), "cluster health -o json")
		return strings.Contains(out, "node 4 is decommissioned")
	})

	c.Stop(4)
	expectCommand(t, "cluster resize --yes 5 --timeout 3m", 0, "readmit 3,4")
	c.Restart(4)
	expectCommand(t, "cluster check --nodes "+c.Member(3).Node.HTTPAddr()+","+c.Member(4).Node.HTTPAddr(), 0, "nodes 1,2,3,4")
	testwait.True(t, "the check's topic to be gone", func() bool { return len(partitions()) == 4 })
}

func TestClusterCheckFails(t *testing.T) {
	clitest.ClearEnv(t)
	one, other := testcluster.Start(t, 1, stopAtOnce).Member(1).Node, testcluster.Start(t, 1, stopAtOnce).Member(1).Node
	expectCommand(t, "cluster check --nodes "+one.HTTPAddr()+","+other.HTTPAddr(), exitcode.Refused, "different clusters")
	expectCommand(t, "cluster check --http "+one.HTTPAddr()+" --brokers "+other.KafkaAddr(), exitcode.Refused, "different clusters")
	expectCommand(t, "cluster check --timeout 600ms --nodes "+one.HTTPAddr()+","+clitest.DeadAddr(t), exitcode.Failed, "--timeout has expired")
}

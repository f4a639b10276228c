package clients

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// TestMirrorStandby follows the manual to switch there and back, to fail over to a standby that lags, and to fail back.
func TestMirrorStandby(t *testing.T) {
	onlyWithAll(t)
	const (
		switchToWest = "raftsman mirror switch east --source-http east-1:8080 --reverse-name west"
		switchToEast = "raftsman mirror switch west --source-http west-1:8080"
	)
	east, west := startCluster(t), startCluster(t)
	out, back := link{t, "east", east, west}, link{t, "west", west, east}
	manual := readPage(t, "operations/standby.md",
		"east-1:9092", east.Kafka[0], "east-2:9092", east.Kafka[1], "east-1:8080", east.HTTP[0], "west-1:8080", west.HTTP[0])
	var orders orderWriter
	group := &movingGroup{client: "franz-go"}
	runClients := func(c *cluster) {
		t.Helper()
		c.openClients()
		check(t, orders.write(c))
		group.start(c)
		group.finish(t, orders.written)
	}
	checkRoles := func(l link) {
		t.Helper()
		runClients(l.from)
		l.to.openClients()
		if err := new(orderWriter).write(l.to); !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("a producer on the standby gets %v, want POLICY_VIOLATION", err)
		}
		check(t, l.compare("orders"), l.compare("refunds"))
	}
	east.newTopic("orders", orderPartitions)
	east.newTopic("refunds", 2)
	east.produce("refunds", 0, 3)
	runClients(east)
	manual.run(west, "raftsman mirror create east --from east-1:9092,east-2:9092")

	manual.run(west, switchToWest)
	checkRoles(back)
	manual.run(east, switchToEast)
	checkRoles(out)

	const lost = 5
	out.awaitOffsets(group.name())
	out.loseSourceAfter(func() { east.produce("refunds", 0, lost) })
	manual.run(west, "raftsman mirror promote east --force")
	runClients(west)
	west.produce("refunds", 0, 2) // at the offsets of lost records

	east.StartAll()
	east.awaitInSync()
	var exit *exec.ExitError
	if _, err := manual.try(west, switchToWest); !errors.As(err, &exit) || exit.ExitCode() != 5 {
		t.Fatalf("a switch with a diverged partition: %v, want exit code 5", err)
	}
	back.await("only one partition to halt", func(m report.Mirror) bool {
		return m.States[report.Halted] == 1 && m.States[report.Copying] == orderPartitions+1
	})
	want := append(east.keys("refunds"), west.keys("refunds")[3:]...)
	manual.run(east, "raftsman mirror recopy west --save late-records --yes")
	saved, err := filepath.Glob(filepath.Join(east.Dir, "late-records", "refunds", "*"))
	check(t, err, equal("the number of saved files", len(saved), 1))
	_, err = west.shell("raftsman produce refunds --format json --keep-partitions --file " + saved[0])
	check(t, err)
	checkRoles(back)

	manual.run(east, switchToEast)
	checkRoles(out)
	check(t, sameContents(slices.Sorted(slices.Values(east.keys("refunds"))), slices.Sorted(slices.Values(want))))
}

// awaitOffsets waits until a group has the same offsets on both clusters. Its state in the status may be older.
func (l link) awaitOffsets(group string) {
	l.t.Helper()
	offsets := func(c *cluster) map[string]int64 {
		fetched, err := c.adm.FetchOffsets(l.t.Context(), group)
		check(l.t, err)
		all := map[string]int64{}
		fetched.Each(func(o kadm.OffsetResponse) { all[fmt.Sprint(o.Topic, "/", o.Partition)] = o.At })
		return all
	}
	eventually(l.t, "the offsets of "+group, func() error { return equal("the copy", offsets(l.to), offsets(l.from)) })
}

// loseSourceAfter kills the source's nodes after a write that the mirror does not copy.
func (l link) loseSourceAfter(write func()) {
	l.t.Helper()
	_, err := l.to.shell("raftsman mirror pause " + l.name)
	check(l.t, err)
	l.await("the pause", allPaused)
	write()
	for _, node := range l.from.Nodes {
		node.Kill()
	}
	_, err = l.to.shell("raftsman mirror resume " + l.name)
	check(l.t, err)
	l.await("an unknown lag", func(m report.Mirror) bool { return m.Lag == nil && m.SourceError != "" })
}

func (c *cluster) keys(topic string) (keys []string) {
	c.t.Helper()
	for _, r := range readStable(c.t, c.Kafka, topic) {
		keys = append(keys, string(r.Key))
	}
	return keys
}

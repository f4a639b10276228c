package clients

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// TestMirrorStandby follows the manual to fail over to a standby that lags, and to fail back.
func TestMirrorStandby(t *testing.T) {
	onlyWithAll(t)
	east, west := startCluster(t), startCluster(t)
	manual := readPage(t, "operations/standby.md",
		"east-1:9092", east.Kafka[0], "east-2:9092", east.Kafka[1], "west-1:9092", west.Kafka[0], "west-2:9092", west.Kafka[1])
	var orders orderWriter
	group := &movingGroup{client: "franz-go"}
	consume := func(c *cluster) {
		c.openClients()
		check(t, orders.write(c))
		group.start(c)
		group.finish(t, orders.written)
	}
	east.newTopic("orders", orderPartitions)
	consume(east)

	out := link{t, "east", east, west}
	manual.run(west, "raftsman mirror create east --from east-1:9092,east-2:9092")
	out.awaitGroup(group.name(), report.GroupReady)
	_, err := west.shell("raftsman mirror pause east")
	check(t, err)
	out.await("the pause", allPaused)
	const lost = 5
	east.produce("orders", 0, lost)
	for _, node := range east.Nodes {
		node.Kill()
	}
	_, err = west.shell("raftsman mirror resume east")
	check(t, err)
	out.await("an unknown lag", func(m report.Mirror) bool { return m.Lag == nil && m.SourceError != "" })
	manual.run(west, "raftsman mirror promote east --force")
	consume(west)

	for _, node := range east.Nodes {
		node.MustStart()
	}
	out.await("the lost records", func(m report.Mirror) bool { return m.Late == lost })
	if status, err := manual.try(west, "raftsman mirror status east --partitions"); err == nil || !strings.Contains(status, "late") {
		t.Errorf("the status must fail and report late records: %v", err)
	}
	manual.run(west, "raftsman mirror delete east")
	east.awaitInSync()
	manual.run(east, "raftsman topic delete orders")
	manual.run(east, "raftsman mirror create west --from west-1:9092,west-2:9092")
	back := link{t, "west", west, east}
	back.awaitGroup(group.name(), report.GroupReady)
	manual.run(east, "raftsman mirror promote west")
	manual.run(east, "raftsman mirror delete west")
	check(t, back.compare("orders"))
	consume(east)
}

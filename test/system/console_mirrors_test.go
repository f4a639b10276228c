//go:build system

package system

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// mirrorNewSource starts another cluster with the topics orders and returns, and mirrors it as east.
func (c *cluster) mirrorNewSource() (source *cluster) {
	c.t.Helper()
	source = startCluster(c.t, 1, steadyLease)
	for _, topic := range []string{"orders", "returns"} {
		source.create(topic, 2)
		command(c.t, "a\nb\nc\n", "kcat", "-b", source.Kafka[0], "-P", "-t", topic)
	}
	c.etcdctl("put", "/raftsman/default/mirrors/east", `{"from":["`+source.Kafka[0]+`"]}`)
	return source
}

func TestConsoleMirrors(t *testing.T) {
	c := startCluster(t, 1, steadyLease)
	c.create("taken", 1)
	b, home := startBrowser(t), "http://"+c.HTTP[0]
	b.allowOutages()
	b.open(home + "/ui/topics")
	b.press("0")
	b.sees("main", "There are no mirrors.")

	source := c.mirrorNewSource()
	command(t, "", harness.Binary(t, "raftsman"), "group", "reset", "billing", "--topic", "orders", "--to", "end", "--execute", "--brokers", source.Kafka[0])
	b.sees("[data-key=east]", "4 copying")
	b.sees("[data-key=east]", "caught up")
	b.looks("mirrors")
	b.press("3")
	b.sees("[data-key=orders]", "mirrored")
	b.open(home + "/ui/topic?name=orders")
	b.sees("[data-fact=Mirror]", "read-only")

	b.open(home + "/ui/mirror?name=east")
	b.sees("[data-fact=Progress]", "100%")
	b.sees("[data-key=billing]", "ready")
	b.sees("[data-fact='Failover loses']", "nothing")
	source.create("taken", 1)
	command(t, "a\n", "kcat", "-b", source.Kafka[0], "-P", "-t", "taken") // an empty namesake is no loss
	b.sees("[data-fact='Failover loses']", "topics")
	b.sees(".findings", "taken")
	source.etcdctl("put", "/raftsman/default/topics/returns", `{"delete":true}`)
	b.sees("[data-key=returns]", "2 halted")
	b.sees("[data-key='returns/0']", "deleted at the source")
	b.sees("[data-fact='Lag in offsets']", "unknown")
	b.looks("mirror")
	for _, address := range []string{"/ui/mirror?name=east", "/ui/mirrors"} { // the cluster of TestConsoleLists has no mirror
		b.visit(address)
		b.checkLists(address)
	}
	b.clean()
}

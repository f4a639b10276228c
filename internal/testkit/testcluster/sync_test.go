package testcluster

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/pkg/node"
)

func TestSyncWaitsForALateNode(t *testing.T) {
	t.Parallel()
	relay, err := NewRelay("")
	mustSucceed(t, err)
	t.Cleanup(relay.Close)
	c := Start(t, 3, func(cfg *node.Config) {
		if cfg.NodeID == 2 {
			relay.Aim(strings.TrimPrefix(cfg.Etcd.Endpoints[0], "http://"))
			cfg.Etcd.Dial = func(context.Context, string) (net.Conn, error) { return net.Dial("tcp", relay.Addr()) }
		}
	})
	c.Stop(3)
	relay.Turn(Open, Held, 0)
	_, err = c.Etcd.Client(t).Put(t.Context(), "/raftsman/test/topics/late", `{"partitions":1,"replication_factor":1}`)
	mustSucceed(t, err)
	time.AfterFunc(500*time.Millisecond, func() { relay.Turn(Open, Open, 0) })
	c.Sync()
	if _, view := c.probe(t, 2, "/cluster/view"); !strings.Contains(view, "topics/late") {
		t.Errorf("node 2 lacks the topic: %s", view)
	}
}

package election

import (
	"context"
	"runtime"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Not parallel: it counts the streams of the whole process.
func TestStreamsOfWatchesDoNotPileUp(t *testing.T) {
	c := testetcd.Start(t).Client(t)
	streams := func() int {
		all := make([]byte, 16<<20)
		return strings.Count(string(all[:runtime.Stack(all, true)]), "(*watchGRPCStream).run(")
	}
	before := streams()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 10 * maxStreams { // none is confirmed by etcd
		for range c.Watch(OwnStream(ctx, "test"), "x") {
		}
	}
	if n := streams() - before; n > maxStreams {
		t.Fatalf("%d streams are left", n)
	}
	for range 2 * maxStreams { // these are, and end what was left
		ctx, cancel := context.WithCancel(t.Context())
		c.Watch(OwnStream(ctx, "test"), "x", clientv3.WithRev(1))
		cancel()
	}
	testwait.True(t, "no stream without a watch", func() bool { return streams() <= before })
}

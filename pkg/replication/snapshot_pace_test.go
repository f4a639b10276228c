package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestSnapshotPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		after := func(change func(*Group)) time.Duration {
			g := &Group{host: &Host{}}
			g.life, g.cancel = context.WithCancel(t.Context())
			change(g)
			return (&recordedSink{snapshots: &recordedSnapshots{group: g}, began: time.Now().Add(-time.Second)}).Patience()
		}
		expect.That(after(func(*Group) {}), after(func(g *Group) { g.host.cfg.WALMaxAge = 96 * time.Second })).Is(t, 29*time.Second, 2*time.Second)
		for _, hurry := range []func(*Group){func(g *Group) { g.cancel() }, func(g *Group) { g.awaited.Add(1) }, func(g *Group) { g.host.tight.Store(true) }} {
			expect.That(after(hurry)).Is(t, time.Duration(0))
		}
	})
}

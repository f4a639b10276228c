package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/iosched"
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

// A patientList takes all the time that its snapshots are given.
type patientList struct{ list }

func (*patientList) Snapshot() (raft.FSMSnapshot, error) { return patientSnapshot{}, nil }

type patientSnapshot struct{ listSnapshot }

func (s patientSnapshot) Persist(sink raft.SnapshotSink) error {
	for sink.(iosched.PatientSink).Patience() > 0 {
		time.Sleep(time.Second / 10)
	}
	return s.listSnapshot.Persist(sink)
}

// patientGroups opens groups with one entry each, and runs the snapshot loop of their host.
func patientGroups(t *testing.T, host *Host, n uint64) (groups []*Group) {
	for replica := uint64(100); replica < 100+n; replica++ {
		g, err := host.OpenGroup(GroupConfig{Replica: replica, Initial: []uint64{replica}, StateMachine: &patientList{}})
		must(t, err)
		g.stand(0)
		pass(moment)
		must(t, g.raft.Apply([]byte("a"), 0).Error())
		groups = append(groups, g)
	}
	host.wg.Go(func() { host.snapshotLoop(host.ctx) })
	return groups
}

func countSnapshots(groups []*Group) (n int) {
	for _, g := range groups {
		if g.end.get().index > 0 {
			n++
		}
	}
	return n
}

func TestWantSnapshotNowEndsTheSpreading(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		groups := patientGroups(t, h.up[1], 3)
		groups[0].WantSnapshot()
		pass(2 * time.Second)
		equal(t, countSnapshots(groups), 0)
		groups[1].WantSnapshotNow()
		pass(snapshotCheck / 2)
		equal(t, countSnapshots(groups), 2)
		groups[2].WantSnapshot()
		pass(maxSpread / 2)
		equal(t, countSnapshots(groups), 2)
	})
}

func TestSnapshotsThatAreDueTogetherShareTheirPatience(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		groups := patientGroups(t, h.up[1], snapshotsAtOnce+1)
		for _, g := range groups {
			g.WantSnapshot()
		}
		pass(maxSpread + time.Second)
		equal(t, countSnapshots(groups), len(groups))
	})
}

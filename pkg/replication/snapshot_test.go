package replication

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestWhichSnapshotsAreDue(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		host := &Host{wal: h.up[1].wal, groups: make(map[uint64]*Group), cfg: Config{SnapshotBytes: 128 << 10, WALSizeLimit: 1 << 30}}
		for id := uint64(1); id <= 3; id++ { // with id times 64 KiB
			g := &Group{host: host, replica: id, raft: new(raft.Raft), store: sharedStore{host.wal.Group(id)}}
			host.groups[id] = g
			g.applied.Store(2 * id)
			for i := range 2 * id {
				must(t, g.store.StoreLog(&raft.Log{Index: i + 1, Data: make([]byte, 32<<10-56)}))
			}
		}
		f := func(want ...uint64) {
			t.Helper()
			var due []uint64
			for _, g := range host.dueSnapshots() {
				due = append(due, g.replica)
			}
			equal(t, due, want)
		}
		small, large := host.groups[1], host.groups[3]
		f(3)
		large.cfg.Weight = func() int { return 2 }
		f()
		small.WantSnapshot()
		f(1)
		small.WantSnapshot()
		pass(wantedEveryTight)
		f()
		host.cfg.SnapshotBytes, host.cfg.TrailingBytes = 1<<20, 128<<10
		equal(t, large.trailing(large.store.(sized)), 4)
		host.tight.Store(true)
		equal(t, large.trailing(large.store.(sized)), 2)
		f(3, 1)
		host.tight.Store(false)
		host.cfg.WALSizeLimit = 2 * host.wal.Stats().UsedBytes
		f(3) // the second has not grown to twice what a snapshot leaves
		host.cfg.WALSizeLimit /= 2
		f(3, 2)
		large.stopped.Store(&io.EOF)
		must(t, host.groups[2].store.DeleteRange(1, 4))
		must(t, large.store.DeleteRange(1, 1))
		f() // the small one pins the oldest file, but a snapshot would keep all its entries
		host.cfg.TrailingBytes = 32 << 10
		f(1)
		small.applied.Store(0)
		f()
	})
}

func TestSnapshotThatFreesNothingIsNotRepeated(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		g := h.lead()
		h.propose(strings.Repeat("x", 3*leastSnapshot))
		host := &Host{wal: g.host.wal, groups: map[uint64]*Group{g.replica: g}, cfg: Config{SnapshotBytes: leastSnapshot, WALSizeLimit: 1 << 30}}
		g.host.cfg.TrailingBytes = leastSnapshot
		equal(t, len(host.dueSnapshots()), 1)
		must(t, g.Snapshot())
		equal(t, len(host.dueSnapshots()), 0) // the last entry stays, although it exceeds the limit
		h.propose("next")
		equal(t, len(host.dueSnapshots()), 1)
	})
}

func TestTightLogKeepsNoLargeEntry(t *testing.T) {
	running(t, 1, func(t *testing.T, h *hosts) {
		g := h.lead()
		g.host.SetTight(true)
		h.propose(strings.Repeat("x", 3*leastSnapshot))
		must(t, g.Snapshot())
		equal(t, g.logReaches(g.raft.LastIndex()), false)
		h.propose("next")
	})
}

func TestSnapshotsAreTakenInTheBackground(t *testing.T) {
	running(t, 1, func(t *testing.T, h *hosts) {
		g := h.lead()
		f := func(after time.Duration, index uint64) {
			t.Helper()
			pass(after)
			equal(t, g.end.get().index, index)
		}
		f(time.Second, 0)
		g.WantSnapshot()
		f(time.Second, 0) // an idle log is seldom checked
		f(longestRest, 3)
		h.propose("b")
		g.WantSnapshotNow()
		f(0, 4)
		f(2*time.Second, 4)
		h.propose(strings.Repeat("x", 1<<20))
		f(snapshotCheck, 5)
		h.propose("c")
		must(t, g.Snapshot())
		g.host.SetTight(true)
		h.propose("d")
		f(2*time.Second, 6)
		g.WantSnapshot()
		f(snapshotCheck, 7)
		must(t, errors.Join(g.Close(), g.Snapshot()))
		g, err := g.host.OpenGroup(GroupConfig{Replica: 11, StateMachine: new(list)})
		must(t, err)
		g.WantSnapshotNow()
		pass(0)
		equal(t, tuple(g.wanted.pending(), g.Snapshot()), tuple(true, nil)) // nothing is applied yet
	})
}

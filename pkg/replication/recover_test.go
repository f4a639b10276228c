package replication

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestSurvivorBecomesANewGroup(t *testing.T) {
	t.Parallel()
	eachStore(t, func(t *testing.T, store string) {
		h := startHosts(t, store, 1)
		h.open(1, 1)
		h.propose("a")
		host, g := h.up[1], h.group[1]
		must(t, g.Snapshot())
		h.propose("b")
		fails(t, host.Settle(10, 11, new(list)), host.Drop(10), errOf(host.OpenGroup(g.cfg)))
		must(t, g.Close())
		equal(t, tuple(g.Status(), len(host.Groups()), host.LogFile(10) == ""), tuple(Status{}, 0, store == StoreWAL))
		fails(t, host.Inherit(10, 11, 50), host.Inherit(12, 11, 50), host.Replay(10, func([]byte) error { return io.EOF }, nil))
		must(t, host.Settle(10, 11, new(list)))
		equal(t, tuple(host.Inherited(11)), tuple(false, nil))
		must(t, errors.Join(host.Inherit(10, 11, 50), host.Drop(10), host.Replay(10, nil, nil)))
		equal(t, tuple(host.Inherited(11)), tuple(true, nil))
		equal(t, tuple(host.Inherited(10)), tuple(false, nil))
		equal(t, host.Holds(10), false)
		fails(t, errOf(host.OpenGroup(GroupConfig{Replica: 11, StateMachine: &list{full: true}})))
		h.lists[1] = new(list)
		g, err := host.OpenGroup(GroupConfig{Replica: 11, StateMachine: h.lists[1]})
		must(t, err)
		h.group[1] = g
		equal(t, g.Halted(), nil)
		must(t, host.DetectRollbacks())
		before, _ := host.DiskClaim()
		h.propose("c")
		h.wantAll([]string{"a", "b", "c"})
		must(t, host.history.Save())
		after, _ := host.DiskClaim()
		equal(t, g.Status().Term > 50 && after.Position > before.Position && host.diskDelay() > 0, true)
		host.SetTight(true)
		host.ReleaseReserve()
		host.Synced(time.Now())
		for _, measured := range []bool{host.WrittenBytes() > 0, host.Fsyncs() != nil, host.CommitLatency(time.Time{}).Commits > 0, g.raftConfig().SnapshotThreshold > 1<<20, g.raftConfig().SnapshotInterval > time.Hour} {
			equal(t, measured, store == StoreWAL)
		}
		equal(t, tuple(host.Backlog(), g.shorten(), g.lacksLittle(g.LastIndex())), "[0s <nil> true]")
		fails(t, errOf(host.AskMembers(t.Context(), 1, 11, 10)))
		h.stop(1)
		equal(t, tuple(host.Close(), errOf(host.Inherited(11))), tuple(nil, ErrClosed))
	})
}

func TestIncompleteLogIsRefused(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		host := h.up[1]
		must(t, errors.Join(host.wal.Group(11).SetUint64(keyBootstrapped, 1), host.wal.Group(12).StoreLog(&raft.Log{Index: 2, Term: 1})))
		must(t, errors.Join(host.Begin(13, []uint64{13}, 1, []byte("[]")), host.findLost(), host.wal.Group(13).SetUint64(keySnapshotIndex, 2)))
		fails(t, host.findLost())
		for replica := uint64(11); replica <= 13; replica++ {
			fails(t, errOf(host.OpenGroup(GroupConfig{Replica: replica, StateMachine: new(list)})))
		}
		h.open(1, 2, 3)
		equal(t, h.group[1].LastIndex(), 0) // only members bootstrap
	})
}

package replication

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// durableList is a list that notes whether an entry came to it that its node's disk
// had not.
type durableList struct {
	*list
	group atomic.Pointer[Group]
	early atomic.Uint64 // index of such an entry
}

func (l *durableList) ApplyBatch(entries []*raft.Log) []any {
	if g := l.group.Load(); g != nil {
		for _, e := range entries {
			if first := g.ahead.log.Undurable(); first != 0 && e.Index >= first {
				l.early.Store(e.Index)
			}
		}
	}
	return l.list.ApplyBatch(entries)
}

// TestNothingComesOfWhatIsAhead freezes the leader's disk: its followers have what is
// written meanwhile, and raft takes that for committed. Nobody applies it or answers
// for it before the thaw.
func TestNothingComesOfWhatIsAhead(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 0)
	disks := make(map[int32]*vfs.Freezer)
	h.fs = func(id int32) vfs.FS {
		disks[id] = new(vfs.Freezer)
		return vfs.NewFail(vfs.OS, disks[id].Hook)
	}
	machines := make(map[int32]*durableList)
	for id := int32(1); id <= 3; id++ {
		h.start(id)
		m := &durableList{list: new(list)}
		g, err := h.up[id].OpenGroup(GroupConfig{Replica: uint64(id) * 10, Name: "list", Initial: []uint64{10, 20, 30}, StateMachine: m})
		if err != nil {
			t.Fatal(err)
		}
		m.group.Store(g)
		h.lists[id], h.group[id], machines[id] = m.list, g, m
	}
	h.propose("0")
	for _, kind := range []raft.LogType{raft.LogNoop, raft.LogConfiguration, raft.LogBarrier} {
		if h.group[h.leader()].ahead.may([]*raft.Log{{Type: raft.LogCommand}, {Type: kind}}) {
			t.Errorf("a leader may send an entry of type %v before it has it", kind)
		}
	}
	counted := 0
	for round := 0; counted < 4; round++ {
		if round == 20 {
			t.Fatal("each time the leader had something to write first")
		}
		var id int32
		var leader *Group
		var store aheadLog
		var term uint64
		eventually(t, "followers that have and know all", func() bool {
			id = h.leader()
			leader = h.group[id]
			store, term = leader.store.(aheadLog), leader.raft.CurrentTerm()
			last := leader.LastIndex()
			for n, g := range h.group {
				if f, _ := leader.trans.Follower(uint64(n) * 10); n != id && (f.Match < last || g.raft.CommitIndex() < last) {
					return false
				}
			}
			return store.Undurable() == 0
		})
		disks[id].Freeze()
		thaw := disks[id].Thaw
		t.Cleanup(thaw)
		late := time.AfterFunc(10*time.Second, thaw) // Propose waits while raft waits for the disk
		// With each entry followers are told what was committed before it.
		var futures []raft.ApplyFuture
		committed := true
		for i := 0; i < 3 && committed; i++ {
			last := leader.LastIndex()
			futures = append(futures, leader.Propose([]byte(fmt.Sprint(round, i)), nil))
			committed = testwait.Within(2 * time.Second).Holds(func() bool { return leader.raft.CommitIndex() > last })
		}
		committed = committed && testwait.Within(2*time.Second).Holds(func() bool {
			for n := range h.group {
				if f, _ := leader.trans.Follower(uint64(n) * 10); n != id && f.Match < leader.LastIndex() {
					return false
				}
			}
			return true
		})
		if committed && counted == 0 { // a leader at rest tells its followers what is committed
			scans := &h.up[id].failover.scans
			seen := scans.Load()
			eventually(t, "scans", func() bool { return scans.Load() >= seen+6 })
		}
		told := make(map[int32]uint64)
		for n, g := range h.group {
			if n != id {
				told[n] = g.raft.CommitIndex()
			}
		}
		// On a busy machine the others may have elected another meanwhile, who has its
		// own disk.
		same := func() bool {
			for _, g := range h.group {
				if g.raft.CurrentTerm() != term {
					return false
				}
			}
			return true
		}
		first := store.Undurable() // 0 after a thaw
		for n, at := range told {
			if first != 0 && at >= first && same() {
				t.Errorf("round %d: follower %d was told that entry %d is committed; the leader's disk has all before %d", round, n, at, first)
			}
		}
		frozen := late.Stop()
		thaw()
		for _, f := range futures {
			if err := f.Error(); err != nil && same() {
				t.Fatal(err)
			}
		}
		for n, m := range machines {
			if at := m.early.Load(); at != 0 {
				t.Fatalf("round %d: node %d has applied entry %d before its disk had it", round, n, at)
			}
		}
		if committed && frozen && same() { // else raft waits for an entry that it writes first, such as a barrier
			counted++
		}
	}
}

// TestNoSnapshotAfterALostWrite: when the log's disk fails, entries may be committed that
// this node can't apply. A snapshot would say that they are in its state.
func TestNoSnapshotAfterALostWrite(t *testing.T) {
	var broken atomic.Bool
	h := startHosts(t, StoreWAL, 0)
	h.fs = func(int32) FS {
		return vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			if op == vfs.OpSync && broken.Load() && !strings.Contains(name, "manifests") {
				return syscall.EIO
			}
			return nil
		})
	}
	h.start(1)
	h.open(1, 1)
	h.propose(numbers(0, 5)...)
	host, g := h.up[1], h.group[1]
	delete(h.up, 1) // it can't be closed without an error
	defer func() { _ = host.Close() }()
	broken.Store(true)
	lost := g.Propose([]byte("lost"), nil)
	if err := lost.Error(); err == nil {
		if err, _ := lost.Response().(error); !errors.Is(err, errCut) {
			t.Fatalf("an entry that is not on disk was answered with %v", lost.Response())
		}
		again := ahead{log: g.ahead.log}
		if err := again.await([]*raft.Log{{Index: 1}, {Index: lost.Index()}}); err == nil {
			t.Error("entries are applied together of which only the first is on disk")
		}
	}
	if err := g.Snapshot(); err == nil {
		t.Error("a snapshot was taken")
	}
	if list, err := g.snapshots.List(); err != nil || len(list) > 0 {
		t.Errorf("there are snapshots %+v, %v", list, err)
	}
	if got := h.lists[1].snapshot(); len(got) != 5 {
		t.Errorf("applied are %v", got)
	}
}

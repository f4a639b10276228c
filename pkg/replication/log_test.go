package replication

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// run is entries from one index to another, of one term.
type run struct{ from, to, term uint64 }

// value is what the entry at an index holds.
func value(index, term uint64) string { return fmt.Sprintf("%d@%d", index, term) }

// values are what committed runs leave in the state machine. Entry 1 is the
// configuration.
func values(runs ...run) (all []string) {
	for _, r := range runs {
		for i := r.from; i <= r.to; i++ {
			all = append(all, value(i, r.term))
		}
	}
	return all
}

// send sends entries of any terms behind an index, as a leader of fakeTerm.
func (f *fakeLeader) send(prev, prevTerm, commit uint64, runs ...run) bool {
	req := &raft.AppendEntriesRequest{
		RPCHeader: f.header(), Term: fakeTerm, PrevLogEntry: prev, PrevLogTerm: prevTerm, LeaderCommitIndex: commit,
	}
	for _, r := range runs {
		for i := r.from; i <= r.to; i++ {
			req.Entries = append(req.Entries, &raft.Log{Index: i, Term: r.term, Type: raft.LogCommand, Data: []byte(value(i, r.term))})
		}
	}
	var resp raft.AppendEntriesResponse
	return f.trans.AppendEntries("10", "10", req, &resp) == nil && resp.Success
}

// installAt sends a snapshot that ends at an entry.
func (f *fakeLeader) installAt(index, term uint64, state []string) error {
	manifest, err := json.Marshal(state)
	if err != nil {
		return err
	}
	members := raft.Configuration{}
	for _, id := range []raft.ServerID{"10", "20", "30"} {
		members.Servers = append(members.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	req := &raft.InstallSnapshotRequest{
		RPCHeader: f.header(), SnapshotVersion: raft.SnapshotVersionMax, Term: fakeTerm, Leader: []byte("20"), LastLogIndex: index,
		LastLogTerm: term, Configuration: raft.EncodeConfiguration(members), ConfigurationIndex: 1, Size: int64(len(manifest)),
	}
	var resp raft.InstallSnapshotResponse
	if err := f.trans.InstallSnapshot("10", "10", req, &resp, strings.NewReader(string(manifest))); err != nil {
		return err
	}
	if !resp.Success {
		return errors.New("not installed")
	}
	return nil
}

// follower is replica 10, on a disk that survives it, with a leader that is made up.
type follower struct {
	t      *testing.T
	h      *hosts
	mem    *vfs.Mem
	leader *fakeLeader
	host   *Host
	g      *Group
	list   *list
}

func startFollower(t *testing.T) *follower {
	t.Helper()
	f := &follower{t: t, h: startHosts(t, StoreWAL, 0), mem: vfs.NewMem()}
	f.h.start(2)
	trans, err := f.h.up[2].net.Group(20)
	if err != nil {
		t.Fatal(err)
	}
	f.leader = &fakeLeader{t: t, trans: trans}
	if err := errors.Join(f.mem.MkdirAll("/data"), f.mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	f.open()
	t.Cleanup(func() { _ = f.host.Close() })
	return f
}

func (f *follower) open() {
	f.t.Helper()
	var err error
	if f.host, f.g, f.list, err = f.h.openOn(f.mem); err != nil {
		f.t.Fatal(err)
	}
}

func (f *follower) restart() {
	f.t.Helper()
	if err := f.host.Close(); err != nil {
		f.t.Fatal(err)
	}
	f.open()
}

// takes waits until the follower accepts an append.
func (f *follower) takes(what string, prev, prevTerm, commit uint64, runs ...run) {
	f.t.Helper()
	eventually(f.t, what, func() bool { return f.leader.send(prev, prevTerm, commit, runs...) })
}

// applies waits for a state, and checks that raft's idea of the log is the store's.
func (f *follower) applies(want []string) {
	f.t.Helper()
	eventually(f.t, "the entries to be applied", func() bool { return slices.Equal(f.list.snapshot(), want) })
	last, err := f.g.store.LastIndex()
	if err != nil {
		f.t.Fatal(err)
	}
	if got := f.g.raft.LastIndex(); got != last {
		f.t.Errorf("raft's last index is %d, the log's %d", got, last)
	}
	first, err := f.g.store.FirstIndex()
	if err != nil {
		f.t.Fatal(err)
	}
	var before uint64
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := f.g.store.GetLog(i, &l); err != nil || l.Term < before {
			f.t.Errorf("entry %d: %v, term %d after %d", i, err, l.Term, before)
		}
		before = l.Term
	}
}

// withoutScreen lets raft see all that the leader sends.
func (f *follower) withoutScreen() { f.g.trans.SetScreen(func(any) any { return nil }) }

// TestSnapshotIntoLog: a leader that does not know what a follower has sends it a
// snapshot that ends within the follower's log. Raft alone would reject whatever
// follows it for ever, and claim entries that are gone when it stands for election.
func TestSnapshotIntoLog(t *testing.T) {
	t.Parallel()
	for _, screened := range []bool{true, false} {
		for _, test := range []struct {
			name string
			has  run // the follower's, not committed
			keep bool
		}{
			{"same history", run{2, 40, 5}, true},
			{"another history", run{2, 40, 3}, false},
			{"another history that is shorter", run{2, 15, 3}, false},
			{"its end alone", run{2, 20, 5}, true},
			{"shorter", run{2, 15, 5}, false},
			{"one entry more", run{2, 21, 3}, false},
		} {
			t.Run(fmt.Sprintf("%s/screened=%t", test.name, screened), func(t *testing.T) {
				f := startFollower(t)
				f.takes("entries", 1, 1, 1, test.has)
				if !screened {
					f.withoutScreen()
				}
				state := values(run{2, 20, 5})
				eventually(t, "the snapshot", func() bool { return f.leader.installAt(20, 5, state) == nil })
				if last, err := f.g.store.LastIndex(); err != nil || test.keep && last != test.has.to {
					t.Errorf("the follower has entries up to %d now, %v; it had %d", last, err, test.has.to)
				}
				want := position{20, 5}
				if test.has.to > 20 { // raft leaves what is behind the snapshot to the next append
					want = position{test.has.to, test.has.term}
				}
				if term, end := f.g.logEnd(); (position{end, term}) != want {
					t.Errorf("it would stand with a log to entry %d of term %d, not %+v", end, term, want)
				}
				f.takes("an entry behind the snapshot", 20, 5, 21, run{21, 21, 5})
				f.applies(values(run{2, 21, 5}))
				f.restart()
				if !screened {
					f.withoutScreen()
				}
				f.takes("entries after a restart", 21, 5, 23, run{22, 23, fakeTerm})
				f.applies(values(run{2, 21, 5}, run{22, 23, fakeTerm}))
			})
		}
	}
}

// Raft remembers the term of its last entry, also after a snapshot has replaced that entry.
func TestSnapshotEndsAtAConflictingLastEntry(t *testing.T) {
	t.Parallel()
	f := startFollower(t)
	f.takes("entries", 1, 1, 1, run{2, 20, 3})
	eventually(t, "the snapshot", func() bool { return f.leader.installAt(20, 5, values(run{2, 20, 5})) == nil })
	eventually(t, "the commit index", func() bool {
		f.leader.trans.TellCommit(10, fakeTerm, 20, 5)
		return f.g.raft.CommitIndex() == 20
	})
	if f.leader.send(20, 4, 21, run{21, 21, 4}) {
		t.Error("the follower took an entry of a third history")
	}
	f.takes("an entry after the snapshot", 20, 5, 21, run{21, 21, 5})
	f.applies(values(run{2, 21, 5}))
}

// TestLeaderBehind: a leader goes back to what a follower's own snapshot covers.
// It is told what the follower has, and nothing is taken back.
func TestLeaderBehind(t *testing.T) {
	f := startFollower(t)
	f.takes("entries", 1, 1, 30, run{2, 40, 5})
	eventually(t, "30 entries to be applied", func() bool { return len(f.list.snapshot()) == 29 })
	if err := f.g.raft.ReloadConfig(raft.ReloadableConfig{TrailingLogs: 1, SnapshotInterval: raft.DefaultConfig().SnapshotInterval,
		SnapshotThreshold: 1 << 60, HeartbeatTimeout: f.host.cfg.HeartbeatTimeout, ElectionTimeout: f.host.cfg.ElectionTimeout}); err != nil {
		t.Fatal(err)
	}
	if err := f.g.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	if first, err := f.g.store.FirstIndex(); err != nil || first != 31 {
		t.Fatalf("the log begins at %d, %v", first, err)
	}
	for _, prev := range []uint64{10, 29, 30} {
		f.takes(fmt.Sprint("entries behind ", prev), prev, 5, 30, run{prev + 1, 40, 5})
		f.takes(fmt.Sprint("nothing behind ", prev), prev, 5, 30)
		f.takes(fmt.Sprint("covered entries behind ", prev), prev, 5, 30, run{prev + 1, min(prev+3, 30), 5})
	}
	f.takes("all entries", 0, 0, 30, run{1, 40, 5})
	eventually(t, "an older snapshot", func() bool { return f.leader.installAt(20, 5, values(run{2, 20, 5})) == nil })
	eventually(t, "a snapshot that ends in the log", func() bool { return f.leader.installAt(35, 5, values(run{2, 35, 5})) == nil })
	if got := len(f.list.snapshot()); got != 29 {
		t.Errorf("%d entries are applied now, 29 were", got)
	}
	f.takes("a new entry", 40, 5, 41, run{41, 41, fakeTerm})
	f.applies(values(run{2, 40, 5}, run{41, 41, fakeTerm}))
}

// TestCommitWithinAppend: a leader repeats entries that a follower has, in front of
// where their logs part, and says that more than those are committed. What the
// follower has behind them is not what was committed.
func TestCommitWithinAppend(t *testing.T) {
	f := startFollower(t)
	f.takes("entries of an earlier leader", 1, 1, 1, run{2, 5, 3}, run{6, 9, 4})
	f.takes("the first of them again", 1, 1, 9, run{2, 5, 3})
	f.takes("what is committed", 5, 3, 9, run{6, 9, 5})
	f.applies(values(run{2, 5, 3}, run{6, 9, 5}))
}

// TestFollowerWritesFirst: a follower acknowledges nothing that is not on its disk. Together
// with the leader's own copy that would count as a majority.
func TestFollowerWritesFirst(t *testing.T) {
	f := startFollower(t)
	f.takes("entries", 1, 1, 1, run{2, 5, 5})
	f.mem.ArmCrash(1)
	if f.leader.send(5, 5, 5, run{6, 9, 5}) {
		t.Error("it has acknowledged entries that its disk did not take")
	}
}

// fullStore has no space for what follows a manifest.
type fullStore struct{ store }

func (fullStore) DeleteRange(uint64, uint64) error { return syscall.ENOSPC }
func (fullStore) SetUint64([]byte, uint64) error   { return syscall.ENOSPC }

// TestInstallationFails after the manifest is durable: this replica stops, but not its
// node, and has what the manifest says when it is opened again.
func TestInstallationFails(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*follower, *recordedSnapshots){
		"the log":           func(f *follower, s *recordedSnapshots) { s.log = fullStore{f.g.store} },
		"the record":        func(f *follower, s *recordedSnapshots) { s.stable = fullStore{f.g.store} },
		"the state machine": func(f *follower, _ *recordedSnapshots) { f.list.full = true },
	} {
		t.Run(name, func(t *testing.T) {
			f := startFollower(t)
			f.takes("entries", 1, 1, 1, run{2, 15, 5})
			spoil(f, f.g.snapshots)
			eventually(t, "end of the replica", func() bool {
				if f.leader.installAt(20, 5, values(run{2, 20, 5})) == nil {
					f.leader.send(20, 5, 21, run{21, 21, 5})
				}
				_, open := f.host.Group(10)
				return !open
			})
			if f.g.Halted() == nil {
				t.Error("the replica does not say that it has closed itself")
			}
			f.restart()
			f.takes("an entry behind the snapshot", 20, 5, 21, run{21, 21, 5})
			f.applies(values(run{2, 21, 5}))
		})
	}
}

// TestCloseOnFullDisk: where even writes in place find no room, as on btrfs, what is under
// way does not keep a host from closing.
func TestCloseOnFullDisk(t *testing.T) {
	refused := make(chan struct{}, 1)
	var full atomic.Bool
	h := startHosts(t, StoreWAL, 0)
	h.fs = func(int32) FS {
		return vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			if op != vfs.OpWrite || !full.Load() || !strings.Contains(name, "/wal/") {
				return nil
			}
			select {
			case refused <- struct{}{}:
			default:
			}
			return syscall.ENOSPC
		})
	}
	h.start(1)
	h.open(1, 1)
	h.propose("first")
	full.Store(true)
	h.group[1].raft.Apply([]byte("second"), 0)
	<-refused
	if err := h.up[1].Close(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("it closed with %v", err)
	}
}

// TestSnapshotOnFullDisk: a snapshot whose manifest finds no room was none, and the replica
// opens again.
func TestSnapshotOnFullDisk(t *testing.T) {
	var full atomic.Bool
	h := startHosts(t, StoreWAL, 0)
	h.fs = func(int32) FS {
		return vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && full.Load() && strings.Contains(name, "/manifests/") {
				return syscall.ENOSPC
			}
			return nil
		})
	}
	h.start(1)
	h.open(1, 1)
	h.propose("first")
	full.Store(true)
	if err := h.group[1].Snapshot(); err == nil || !noSpace(err) {
		t.Fatalf("a snapshot was taken, or failed otherwise: %v", err)
	}
	h.stop(1)
	full.Store(false)
	h.start(1)
	h.open(1, 1)
	h.wantAll([]string{"first"})
}

// TestUnreadableEntry: a follower that was away needs entries that its leader's disk can't
// read. It gets a snapshot, for which one is taken if there is none yet.
func TestUnreadableEntry(t *testing.T) {
	t.Parallel()
	for _, covered := range []bool{true, false} {
		t.Run(fmt.Sprint("covered=", covered), func(t *testing.T) {
			var bad atomic.Bool
			h := startHosts(t, StoreWAL, 0)
			h.fs = func(id int32) FS {
				return vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
					if op == vfs.OpRead && id != 3 && bad.Load() && strings.HasSuffix(name, ".wal") {
						return syscall.EIO
					}
					return nil
				})
			}
			begin := func(ids ...int32) {
				for _, id := range ids {
					h.start(id)
					h.open(id, 1, 2, 3)
				}
			}
			begin(1, 2, 3)
			h.propose("first")
			h.wantAll([]string{"first"})
			h.stop(3)
			want := []string{"first"}
			for i := range 20 {
				want = append(want, fmt.Sprint(i, strings.Repeat("x", 4<<10))) // none is in memory after a restart
			}
			h.propose(want[1:]...)
			h.wantAll(want)
			for id := int32(1); id <= 2; id++ {
				if covered {
					if err := h.group[id].raft.Snapshot().Error(); err != nil {
						t.Fatal(err)
					}
				}
				h.stop(id)
			}
			begin(1, 2)
			h.propose("last")
			want = append(want, "last")
			h.wantAll(want)
			bad.Store(true)
			begin(3)
			h.wantAll(want)
		})
	}
}

func TestCorruptManifestIsReplaced(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		g := h.lead()
		must(t, g.Snapshot())
		name, end := g.host.manifests.End()
		f, err := h.fs(1).OpenWrite(name)
		must(t, err)
		_, err = f.WriteAt([]byte{0xff}, end-1)
		must(t, errors.Join(err, f.Close()))
		_, _, err = g.newestManifest()
		fails(t, err)
		pass(wantedEvery)
		_, _, err = g.newestManifest()
		must(t, err)
		h.stop(1)
		h.start(1) // which a corrupt record in the middle of the file would prevent
	})
}

func TestManifestThatARewriteFindsCorruptIsReplaced(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		g := h.lead()
		must(t, g.Snapshot())
		manifests := g.host.manifests
		name, end := manifests.End()
		f, err := h.fs(1).OpenWrite(name)
		must(t, err)
		_, err = f.WriteAt([]byte{0xff}, end-1)
		must(t, errors.Join(err, f.Close()))
		const other = 999
		sink, err := manifests.Group(other).Create(1, 1, 1, raft.Configuration{}, 1, nil)
		must(t, err)
		_, err = sink.Write(make([]byte, 5<<20))
		must(t, errors.Join(err, sink.Close(), manifests.Drop(other)))
		equal(t, len(manifests.Corrupt()), 1)
		pass(wantedEvery + time.Second)
		equal(t, len(manifests.Corrupt()), 0)
		h.stop(1)
		h.start(1)
	})
}

// TestLeaderMakesUpNoEntry: raft may have read the entry before when a snapshot releases
// the log, and sends what it is given for the next one. The follower would lack its records.
func TestLeaderMakesUpNoEntry(t *testing.T) {
	h := startHosts(t, StoreWAL, 1)
	h.open(1, 1)
	h.propose("a", "b")
	g := h.group[1]
	if err := errors.Join(g.keep(0), g.raft.Snapshot().Error()); err != nil {
		t.Fatal(err)
	}
	var l raft.Log
	if err := (groupLog{g.store, g}).GetLog(g.end.get().index, &l); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a leader reads %+v, %v for an entry that is gone", l, err)
	}
}

// A delayed append can pass the screen while a newer snapshot waits for raft.
func TestAppendThatASnapshotHasOvertaken(t *testing.T) {
	t.Parallel()
	f := startFollower(t)
	f.takes("entries", 1, 1, 1, run{2, 10, 5})
	eventually(t, "the snapshot", func() bool { return f.leader.installAt(20, 5, values(run{2, 20, 5})) == nil })
	eventually(t, "the newer snapshot", func() bool { return f.leader.installAt(30, 5, values(run{2, 30, 5})) == nil })
	var earlier Group
	earlier.end.set(20, 5)
	f.g.trans.SetScreen(func(cmd any) any {
		earlier.skipCovered(cmd.(*raft.AppendEntriesRequest))
		return nil
	})
	if f.leader.send(20, 5, 20, run{21, 25, 5}) {
		t.Error("the follower stored entries that its snapshot covers")
	}
	f.g.trans.SetScreen(f.g.screen)
	f.takes("an entry after the snapshot", 30, 5, 31, run{31, 31, 5})
	f.applies(values(run{2, 31, 5}))
}

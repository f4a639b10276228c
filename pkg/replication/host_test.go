package replication

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/manifest"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// list is a state machine: the entries that it was given.
type list struct {
	mu      sync.Mutex
	values  []string
	reached [2]int64
	full    bool // Restore finds no space
}

func (l *list) ApplyBatch(entries []*raft.Log) []any {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]any, len(entries))
	for i, e := range entries {
		if e.Type != raft.LogCommand {
			continue
		}
		if len(e.Extensions) > 0 {
			_ = json.Unmarshal(e.Extensions, &l.reached)
			continue
		}
		l.values = append(l.values, string(e.Data))
		out[i] = len(l.values)
	}
	return out
}

func (l *list) Snapshot() (raft.FSMSnapshot, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, err := json.Marshal(l.values)
	return listSnapshot(b), err
}

type listSnapshot []byte

func (s listSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return err
	}
	return sink.Close()
}
func (listSnapshot) Release() {}

func (l *list) Restore(r io.ReadCloser) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.full {
		return syscall.ENOSPC
	}
	l.values = nil
	return json.NewDecoder(r).Decode(&l.values)
}

func (l *list) Reached() (int64, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reached[0], l.reached[1]
}

func (l *list) EncodeReached(epoch, generation int64) ([]byte, []byte) {
	ext, _ := json.Marshal([2]int64{epoch, generation})
	return nil, ext
}

func (l *list) snapshot() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.values)
}

// hosts is a cluster of hosts. Replica ids are 10 times the node id.
type hosts struct {
	t     *testing.T
	store string
	dir   string
	mu    sync.Mutex
	addrs map[int32]string
	up    map[int32]*Host
	lists map[int32]*list
	group map[int32]*Group
	fs    func(id int32) FS // of a node's disk; nil: the operating system's
	net   *faultNet         // nil: plain TCP

	resolver Resolver      // of hosts that are started from now on; nil: this one
	tune     func(*Config) // may be nil
	stepped  bool          // hosts run only their network
}

func (h *hosts) NodeOf(replica uint64) (int32, bool) { return int32(replica / 10), true }
func (h *hosts) PeerAddr(node int32) (string, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a, ok := h.addrs[node]
	return a, ok
}
func (h *hosts) Peers() []int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	var ids []int32
	for id := range h.addrs {
		ids = append(ids, id)
	}
	return ids
}

func startHosts(t *testing.T, store string, n int32) *hosts {
	h := &hosts{t: t, store: store, dir: t.TempDir(), addrs: make(map[int32]string), up: make(map[int32]*Host), lists: make(map[int32]*list), group: make(map[int32]*Group)}
	t.Cleanup(func() {
		for id := range h.up {
			h.stop(id)
		}
	})
	for id := int32(1); id <= n; id++ {
		h.start(id)
	}
	return h
}

// testLogger raises again a panic that was recovered and logged, which fails the test.
func testLogger() *slog.Logger {
	out, level := io.Discard, slog.LevelError
	if os.Getenv("RAFTSMAN_TEST_LOG") != "" {
		out, level = os.Stderr, slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "panic" {
			panic(a.Value.Any())
		}
		return a
	}}))
}

// listen takes the port that the node had before, or a free one.
func (h *hosts) listen(id int32) (net.Listener, error) {
	addr, ok := h.PeerAddr(id)
	if !ok {
		free, err := freeport.Addrs(1)
		if err != nil {
			return nil, err
		}
		addr = free[0]
	}
	if h.net != nil {
		return h.net.listen(id, addr)
	}
	return net.Listen("tcp", addr)
}

func (h *hosts) start(id int32) {
	h.t.Helper()
	ln, err := h.listen(id)
	if err != nil {
		h.t.Fatal(err)
	}
	h.mu.Lock()
	h.addrs[id] = ln.Addr().String()
	h.mu.Unlock()
	var disk FS
	if h.fs != nil {
		disk = h.fs(id)
	}
	var dial func(context.Context, string) (net.Conn, error)
	if h.net != nil {
		dial = h.net.dialer(id)
	}
	cfg := Config{
		Dir: filepath.Join(h.dir, fmt.Sprint(id)), ClusterID: "test", NodeID: id, Incarnation: fmt.Sprint("i", id), FS: disk, Dial: dial,
		Store: h.store, Listener: ln, Resolver: cmp.Or[Resolver](h.resolver, h), Logger: testLogger().With("node", id),
		// Raft's own timers do nothing while a test runs: what they do is done per node.
		HeartbeatTimeout: time.Hour, CommitTimeout: time.Hour, LeaderLease: 300 * time.Millisecond,
		SnapshotBytes: 1 << 20, TrailingBytes: 1 << 18, WALFileSize: 4 << 20, WALSizeLimit: 32 << 20,
	}
	if h.tune != nil {
		h.tune(&cfg)
	}
	host, err := Open(cfg)
	if err != nil {
		h.t.Fatal(err)
	}
	start := host.Start
	if h.stepped {
		start = host.net.Start
	}
	if err := start(); err != nil {
		h.t.Fatal(err)
	}
	h.up[id] = host
}

// open opens a node's replica; initial are nodes.
func (h *hosts) open(id int32, initial ...int32) {
	h.t.Helper()
	l := &list{}
	var replicas []uint64
	for _, n := range initial {
		replicas = append(replicas, uint64(n)*10)
	}
	g, err := h.up[id].OpenGroup(GroupConfig{Replica: uint64(id) * 10, Name: "list", Initial: replicas, StateMachine: l, Membership: l})
	if err != nil {
		h.t.Fatal(err)
	}
	h.lists[id], h.group[id] = l, g
}

func (h *hosts) stop(id int32) {
	h.t.Helper()
	if err := h.up[id].Close(); err != nil {
		h.t.Errorf("close host %d: %v", id, err)
	}
	delete(h.up, id)
	delete(h.group, id)
}

func (h *hosts) leader() (id int32) {
	h.t.Helper()
	eventually(h.t, "leader", func() bool {
		for n, g := range h.group {
			if g.Status().Leading {
				id = n
				return true
			}
		}
		return false
	})
	return id
}

// propose puts values in through whoever leads.
func (h *hosts) propose(values ...string) {
	h.t.Helper()
	for _, v := range values {
		eventually(h.t, "commit of "+v[:min(len(v), 10)], func() bool {
			return h.group[h.leader()].Propose([]byte(v), nil).Error() == nil
		})
	}
}

func (h *hosts) wantAll(want []string) {
	h.t.Helper()
	for id := range h.group {
		eventually(h.t, fmt.Sprintf("agreement of node %d", id), func() bool {
			// A proposal whose leader was lost may have been committed, and was repeated.
			return slices.Equal(slices.Compact(h.lists[id].snapshot()), want)
		})
	}
}

func numbers(from, to int) (out []string) {
	for i := from; i < to; i++ {
		out = append(out, fmt.Sprint(i))
	}
	return out
}

func eachStore(t *testing.T, fn func(t *testing.T, store string)) {
	for _, store := range []string{StoreWAL, StoreBoltDB} {
		t.Run(store, func(t *testing.T) { fn(t, store) })
	}
}

// TestVoteSurvivesARestart with its term, so that a replica does not vote twice in it. Of a
// later vote that was cut off nothing is left: its term would go with the candidate of the
// one before, who would get that vote too, however little it has.
func TestVoteSurvivesARestart(t *testing.T) {
	eachStore(t, func(t *testing.T, store string) {
		h := startHosts(t, store, 1)
		s, err := h.up[1].openStore(10)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.SetUint64(keyVoteTerm, 7), s.Set(keyVoteCandidate, []byte("20")), s.SetUint64(keyVoteTerm, 9), s.Close()); err != nil {
			t.Fatal(err)
		}
		h.stop(1)
		h.start(1)
		if s, err = h.up[1].openStore(10); err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		term, errTerm := s.GetUint64(keyVoteTerm)
		candidate, err := s.Get(keyVoteCandidate)
		if err := errors.Join(errTerm, err); err != nil || term != 7 || string(candidate) != "20" {
			t.Errorf("vote for %q in term %d: %v", candidate, term, err)
		}
	})
}

func TestReplicateAndRestart(t *testing.T) {
	t.Parallel()
	eachStore(t, func(t *testing.T, store string) {
		h := startHosts(t, store, 3)
		for id := int32(1); id <= 3; id++ {
			h.open(id, 1, 2, 3)
		}
		h.propose(numbers(0, 50)...)
		h.wantAll(numbers(0, 50))
		for id := int32(1); id <= 3; id++ {
			h.stop(id)
		}
		for id := int32(1); id <= 3; id++ {
			h.start(id)
			h.open(id, 1, 2, 3)
		}
		h.propose(numbers(50, 60)...)
		h.wantAll(numbers(0, 60))
	})
}

// TestLostNode stops the leader's node: another one leads long before raft's
// own timers would have it.
func TestLostNode(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	for id := int32(1); id <= 3; id++ {
		h.open(id, 1, 2, 3)
	}
	total := 0
	for range 3 {
		h.propose(numbers(total, total+10)...)
		total += 10
		h.wantAll(numbers(0, total))
		old := h.leader()
		h.stop(old)
		began := time.Now()
		h.leader()
		t.Logf("led again after %v", time.Since(began).Round(time.Millisecond))
		h.propose(numbers(total, total+1)...)
		total++
		h.start(old)
		h.open(old, 1, 2, 3)
	}
	h.wantAll(numbers(0, total))
}

func TestMoveMembership(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 4)
	for id := int32(1); id <= 3; id++ {
		h.open(id, 1, 2, 3)
	}
	h.propose(numbers(0, 20)...)
	h.open(4)
	for _, g := range h.group {
		g.SetTarget(Target{Epoch: 1, Generation: 2, Replicas: []uint64{20, 30, 40}})
	}
	eventually(t, "the new membership", func() bool {
		_, generation := h.lists[4].Reached()
		return generation == 2
	})
	voters, learners := h.group[4].Members()
	slices.Sort(voters)
	if !slices.Equal(voters, []uint64{20, 30, 40}) || len(learners) > 0 {
		t.Fatalf("voters %v, learners %v", voters, learners)
	}
	h.stop(1)
	h.propose(numbers(20, 30)...)
	h.wantAll(numbers(0, 30))
	// An older target changes nothing.
	for _, g := range h.group {
		g.SetTarget(Target{Epoch: 1, Generation: 1, Replicas: []uint64{10, 20, 30}})
	}
	h.propose(numbers(30, 35)...)
	voters, _ = h.group[h.leader()].Members()
	slices.Sort(voters)
	if !slices.Equal(voters, []uint64{20, 30, 40}) {
		t.Fatalf("an older target led to voters %v", voters)
	}
}

// TestSnapshotForAFollower lets a follower fall behind what the log holds.
func TestSnapshotForAFollower(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	for id := int32(1); id <= 3; id++ {
		h.open(id, 1, 2, 3)
	}
	h.propose(numbers(0, 10)...)
	h.wantAll(numbers(0, 10))
	var away int32
	for id := range h.group {
		if id != h.leader() {
			away = id
		}
	}
	h.stop(away)
	want := numbers(0, 10)
	for i := range 80 {
		v := fmt.Sprintf("%d %s", i, strings.Repeat("x", 64<<10))
		h.propose(v)
		want = append(want, v)
	}
	leader := h.group[h.leader()]
	eventually(t, "release of the log", func() bool {
		first, err := leader.store.FirstIndex()
		return err == nil && first > 20
	})
	h.start(away)
	h.open(away, 1, 2, 3)
	h.wantAll(want)
}

// TestSparesAskForNoSnapshots: released files of the log are kept for what comes. They
// don't count when it is decided whether groups have to make room.
func TestSparesAskForNoSnapshots(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 1)
	h.open(1, 1)
	log := h.up[1].wal
	eventually(t, "spares that ask for nothing", func() bool {
		h.propose(strings.Repeat("x", 512<<10))
		spares := log.Stats().SizeBytes
		host := Host{cfg: Config{WALSizeLimit: 2*spares - 2, SnapshotBytes: 1 << 20}, wal: log} // they bring it to half of that
		limit, pinning := host.snapshotLimit(100, 0)
		return limit == host.cfg.SnapshotBytes && pinning == 0
	})
}

// TestHeavyGroupsPutSnapshotsOff: only groups of many state machines let the log grow beyond half
// of its limit, and not far.
func TestHeavyGroupsPutSnapshotsOff(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 1)
	log := h.up[1].wal
	makesRoom := func(percent int64, weights ...int) bool {
		var groups []*Group
		for _, weight := range weights {
			groups = append(groups, &Group{cfg: GroupConfig{Weight: func() int { return weight }}})
		}
		for { // until no file was prepared meanwhile
			used := log.Stats().UsedBytes
			host := Host{cfg: Config{WALSizeLimit: used * 100 / percent, SnapshotBytes: 1 << 40}, wal: log}
			if limit, _ := host.snapshotLimit(len(groups), weightOf(groups)); log.Stats().UsedBytes == used {
				return limit < host.cfg.SnapshotBytes
			}
		}
	}
	if !makesRoom(55, 100, 100) || makesRoom(55, 300, 300) || !makesRoom(65, 300, 300) {
		t.Error("light groups must make room at 55% of the limit, and heavy ones at 65% but not at 55%")
	}
}

// TestSnapshotsWhileSending: the log of a group that sends its segments to a follower may
// grow larger than others, but not for as long as that takes.
func TestSnapshotsWhileSending(t *testing.T) {
	h := startHosts(t, StoreWAL, 1)
	h.open(1, 1)
	h.propose(strings.Repeat("x", 64<<10))
	g := h.group[1]
	g.host.cfg.TrailingBytes = 1 // so that a snapshot frees something
	_, bytes := g.store.(sized).Size()
	for _, c := range []struct {
		followers int32
		limit     int64
		due       int
	}{{0, bytes - 1, 1}, {1, bytes - 1, 0}, {1, bytes/stagingFactor - 1, 1}} {
		g.staging.Store(c.followers)
		host := Host{cfg: Config{SnapshotBytes: c.limit}, groups: map[uint64]*Group{10: g}}
		if due := len(host.dueSnapshots()); due != c.due {
			t.Errorf("%+v: %d are due", c, due)
		}
	}
}

// noListener is not used when Open fails before.
type noListener struct{ net.Listener }

func TestLostManifestIsNoticed(t *testing.T) {
	h := startHosts(t, StoreWAL, 1)
	h.open(1, 1)
	h.propose(numbers(0, 10)...)
	if err := h.group[1].Snapshot(); err != nil {
		t.Fatal(err)
	}
	if err := h.up[1].manifests.Drop(10); err != nil {
		t.Fatal(err)
	}
	h.stop(1)
	h.start(1)
	if _, err := h.up[1].OpenGroup(GroupConfig{Replica: 10, Name: "list", Initial: []uint64{10}, StateMachine: &list{}}); err == nil {
		t.Fatal("a replica whose manifest is lost was opened")
	}
	h.stop(1)
	_, err := Open(Config{
		Dir: filepath.Join(h.dir, "1"), ClusterID: "test", NodeID: 1, Incarnation: "i1", RefuseLost: true,
		Store: StoreWAL, Listener: noListener{}, Resolver: h, WALFileSize: 4 << 20, WALSizeLimit: 32 << 20,
	})
	if damage := (*manifest.DamageError)(nil); !errors.Is(err, ErrManifestLost) || !errors.As(err, &damage) || damage.Offset == 0 {
		t.Errorf("with RefuseLost: %v; want where the manifest should be", err)
	}
}

var eventually = testwait.Within(30 * time.Second).True

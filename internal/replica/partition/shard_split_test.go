package partition

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A rule is a safety condition of splits that the model can omit.
type rule string

const (
	keepUntilCommitted rule = "the source keeps sealed members until the new shard has committed"
	snapshotFirst      rule = "a node links segments only behind a snapshot of the source"
	announceLate       rule = "a leader announces members only after it has applied the seals in its log"
)

// splitModel is three nodes with real shards on disks that lose power. The model stands in for raft
// and the controller: committed entries are applied, or replaced by snapshots, in any order of nodes.
type splitModel struct {
	*shardHistory               // the source shard's history
	next          *shardHistory // the new shard's history, once the seal is committed
	without       rule
	nodes         []*splitNode
	leavers       []Identity
	committed     bool              // the new shard has committed an entry
	epochs        map[uint32]uint64 // the highest announced epoch, by slot
}

type splitNode struct {
	source, next *shardReplica // next.shard is nil until it is opened
	closed       bool          // the node's view shows the split as finished
}

type violation string

func newSplitModel(t *testing.T, seed uint64, without rule) *splitModel {
	m := &splitModel{shardHistory: newShardHistory(t, seed), without: without, epochs: map[uint32]uint64{}}
	m.fatalf = func(format string, args ...any) { panic(violation(fmt.Sprintf(format, args...))) }
	for range 6 {
		m.add()
	}
	for i := range 3 {
		n := &splitNode{source: &shardReplica{shardHistory: m.shardHistory, disk: &disk{mem: vfs.NewMem(), noLinks: i == 0}, number: 9, dir: "/s"}}
		n.source.adjust = func(cfg *ShardConfig) {
			cfg.Released = func(Identity) bool { return n.closed || without == keepUntilCommitted && n.next.shard != nil }
			cfg.Configure = func(member Identity, cfg *Config) {
				cfg.OnStatus = func(s replication.Status) { m.announce(member.Slot, s) }
			}
		}
		n.next = &shardReplica{disk: n.source.disk, number: 10, dir: "/t", adjust: n.source.adjust}
		n.source.open()
		m.nodes = append(m.nodes, n)
		t.Cleanup(func() { n.source.cut(nil, n.source, n.next) })
	}
	return m
}

func (m *splitModel) announce(slot uint32, s replication.Status) {
	if !s.Leading {
		return
	}
	if s.Term < m.epochs[slot] {
		m.fatalf("the epoch of slot %d falls from %d to %d", slot, m.epochs[slot], s.Term)
	}
	m.epochs[slot] = s.Term
}

// lead elects a replica, which may be far behind in applying its log, for a while.
func (m *splitModel) lead(r *shardReplica) {
	status := replication.Status{Leading: true, Term: r.term + 1}
	r.shard.entriesAfter = func(index uint64, limit int) ([]*raft.Log, bool) {
		if m.without == announceLate {
			return nil, true
		}
		return r.log[index:], len(r.log[index:]) <= limit
	}
	r.shard.onStatus(status)
	r.elect()
	r.applyUpTo(len(r.log))
	r.shard.onStatus(replication.Status{Term: status.Term})
	r.grow(r.rnd.IntN(5))
}

// seal also takes a partition along that was never added.
func (m *splitModel) seal() {
	m.slots++
	m.alone[m.slots] = machine(vfs.NewMem(), m.writer)
	m.applyAlone(m.alone[m.slots], command{kind: kindEpochStart}, nil)
	next := *m.shardHistory
	next.alone, next.log, next.outcomes = map[uint32]*Partition{}, []*raft.Log{{Index: 1, Type: raft.LogConfiguration}}, [][]*outcome{nil}
	for slot := uint32(1); slot <= m.slots; slot++ {
		if p := m.alone[slot]; slot == m.slots || slot%2 == 0 {
			base, _ := p.log.Active()
			p.log.Roll(base)
			next.alone[slot], next.only = p, append(next.only, slot)
			m.leavers = append(m.leavers, Identity{slot, topicOf(slot), topicOf(slot), int32(slot % 2)})
			delete(m.alone, slot)
			m.t.Cleanup(func() { _ = p.log.Close() })
		}
	}
	m.next = &next
	for _, n := range m.nodes {
		n.next.shardHistory = m.next
	}
	m.commit(encodeSeal(10, Split{Into: 10, Partitions: m.leavers}), nil, nil)
}

// begin opens a node's replica of the new shard: with the sealed partitions, or empty if the split has ended.
func (m *splitModel) begin(n *splitNode) {
	if m.next == nil || n.next.shard != nil {
		return
	}
	if n.closed {
		n.next.restore()
		return
	}
	if m.without == snapshotFirst {
		n.source.shard.durable.Store(math.MaxUint64)
	}
	manifest, term, err := n.source.shard.HandOff(10, "/t")
	if errors.Is(err, ErrNoSnapshot) {
		n.source.snapshot(func() {})
	} else if !errors.Is(err, ErrNotSealed) && n.source.must(err) && n.source.must(n.next.store(manifest)) {
		if first := m.next.log[1:]; len(first) > 0 && term >= first[0].Term {
			m.fatalf("the new shard begins in term %d, the seal has %d", first[0].Term, term)
		}
		n.next.restore()
	}
}

// begun reports whether a replica of the new shard has a state.
func (r *shardReplica) begun() bool { return r.shard != nil && r.shard.applied.Load() > 0 }

// catchUp sends a follower the leader's snapshot, unless it is ahead.
func (r *shardReplica) catchUp(leader *shardReplica) {
	if r.shard == nil || r == leader || !leader.begun() || leader.shard.applied.Load() <= r.shard.applied.Load() {
		return
	}
	manifest, _ := leader.snapshot(func() {})
	r.install(leader, manifest)
}

// leadNext has a replica lead the new shard, if a majority has a state to append to.
func (m *splitModel) leadNext(n *splitNode) {
	others := slices.ContainsFunc(m.nodes, func(other *splitNode) bool { return other != n && other.next.begun() })
	if n.next.begun() && others {
		m.lead(n.next)
		m.committed = true
	}
}

func (m *splitModel) restart(n *splitNode) {
	n.source.cut(m.rnd, n.source, n.next)
	n.source.open()
	if n.next.shard, n.closed = nil, n.closed && m.rnd.IntN(2) == 0; m.next != nil && n.next.stored() != nil {
		n.next.restore()
	}
}

// step is one thing that a node does. Its power may be cut at any write or sync of it.
func (m *splitModel) step(n, peer *splitNode) {
	dies := m.rnd.IntN(4) == 0
	if dies {
		n.source.mem.ArmCrash(1 + m.rnd.Int64N(30))
	}
	switch m.rnd.IntN(12) {
	case 0:
		m.lead(n.source)
	case 1:
		n.source.applyUpTo(m.rnd.IntN(len(m.log) + 1))
	case 2:
		n.source.snapshot(func() {})
	case 3:
		n.source.catchUp(peer.source)
	case 4, 5, 6:
		m.begin(n)
	case 7:
		m.leadNext(n)
	case 8:
		n.next.catchUp(peer.next)
	case 9:
		if n.next.begun() {
			n.next.snapshot(func() {})
		}
	case 10:
		n.closed = m.committed
	}
	if m.rnd.IntN(3) == 0 {
		n.source.removeDeleted()
	}
	if dies {
		m.restart(n)
	}
}

// run returns the first violation, or nothing.
func (m *splitModel) run() (found violation) {
	defer func() {
		if p := recover(); p != nil {
			var ok bool
			if found, ok = p.(violation); !ok {
				panic(p)
			}
		}
	}()
	m.grow(40)
	sealAt, loseAt := m.rnd.IntN(15), 15+m.rnd.IntN(90)
	for i := range 90 {
		switch i {
		case sealAt:
			m.seal()
		case loseAt:
			m.nodes = m.nodes[1:]
		}
		m.step(m.nodes[m.rnd.IntN(len(m.nodes))], m.nodes[m.rnd.IntN(len(m.nodes))])
	}
	m.settle()
	return ""
}

// settle has the nodes that are left go on without faults. They must end with all partitions in one shard each.
func (m *splitModel) settle() {
	for range 3 {
		for _, n := range m.nodes {
			n.source.applyUpTo(len(m.log))
			n.closed = m.committed
			m.begin(n)
			for _, peer := range m.nodes {
				n.next.catchUp(peer.next)
			}
			m.leadNext(n)
		}
	}
	for _, n := range m.nodes {
		if !m.committed || !n.next.begun() {
			m.fatalf("the new shard has no majority: the sealed members are lost")
		}
		n.source.removeDeleted()
		m.restart(n)
		n.closed = true
		n.source.check()
		n.source.removeDeleted()
		n.next.check()
		if got, want := len(n.source.shard.Partitions())+len(n.next.shard.Partitions()), int(m.slots); got != want {
			m.fatalf("the two shards have %d members, of %d partitions", got, want)
		}
	}
}

func TestSplitModel(t *testing.T) {
	t.Parallel()
	seeds := uint64(150)
	if testing.Short() {
		seeds = 10
	}
	first := testseed.For(t)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if found := newSplitModel(t, seed, "").run(); found != "" {
				t.Fatal(found)
			}
		})
	}
}

func TestSplitModelNeedsEachRule(t *testing.T) {
	t.Parallel()
	for without, want := range map[rule]string{keepUntilCommitted: "are lost", snapshotFirst: "the file ends here", announceLate: "falls from"} {
		var found violation
		for seed := uint64(0); seed < 500 && !strings.Contains(string(found), want); seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) { found = newSplitModel(t, seed, without).run() })
		}
		if t.Logf("without %q: %s", without, found); !strings.Contains(string(found), want) {
			t.Errorf("nothing says %q", want)
		}
	}
}

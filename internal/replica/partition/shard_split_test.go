package partition

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A rule is a safety condition of splits and merges that the model can omit.
type rule string

const (
	keepUntilCommitted rule = "the source keeps sealed members until the new shard has committed"
	snapshotFirst      rule = "a node links segments only behind a snapshot of the source"
	announceLate       rule = "a leader announces members only after it has applied the seals in its log"
	aboveAllSeals      rule = "the new shard's terms are above those of all seals"
	keepCopies         rule = "a late node keeps a copy until its new replica has a state"
)

// splitModel is three nodes with real shards on disks that lose power. The model stands in for raft
// and the controller: committed entries are applied, or replaced by snapshots, in any order of nodes.
// With one source it splits, and with more it merges.
type splitModel struct {
	*shardHistory // the new shard's
	sources       []*splitSource
	without       rule
	nodes         []*splitNode
	committed     bool              // the new shard has committed an entry
	epochs        map[string]uint64 // the highest announced epoch, by partition
}

type splitSource struct {
	*shardHistory
	leavers map[uint32]uint32 // the new slots by the old ones; nil until the seal is committed
}

type splitNode struct {
	sources []*shardReplica
	next    *shardReplica    // next.shard is nil until it is opened
	closed  bool             // the node's view shows the split as finished
	logged  []int            // how many entries of each source the node has in its raft log
	had     map[string]int64 // the highest next offset that it has had of each partition
}

func nameOf(p Identity) string { return fmt.Sprint(p.Topic, "/", p.Index) }

func identityOf(slot uint32) Identity {
	return Identity{slot, topicOf(slot), topicOf(slot), int32(slot % 2)}
}

type violation string

func newSplitModel(t *testing.T, seed uint64, without rule) *splitModel {
	m := &splitModel{shardHistory: newShardHistory(t, seed), without: without, epochs: map[string]uint64{}}
	m.fatalf = func(format string, args ...any) { panic(violation(fmt.Sprintf(format, args...))) }
	m.log[0] = &raft.Log{Index: 1, Type: raft.LogConfiguration}
	for i := range 1 + uint32(seed%3) {
		source := &splitSource{shardHistory: newShardHistory(t, m.rnd.Uint64())}
		source.fatalf, source.first, source.slots = m.fatalf, 1000*i, 1000*i // partitions are named by their slots
		for range 6 {
			source.add()
		}
		source.grow(30)
		m.sources = append(m.sources, source)
	}
	for i := range 3 {
		m.nodes = append(m.nodes, m.newNode(&disk{mem: vfs.NewMem(), noLinks: i == 0}))
	}
	return m
}

func (m *splitModel) newNode(d *disk) *splitNode {
	n := &splitNode{logged: make([]int, len(m.sources)), had: map[string]int64{}}
	n.next = &shardReplica{shardHistory: m.shardHistory, disk: d, number: 10, dir: "/t", adjust: func(cfg *ShardConfig) {
		cfg.Earlier = n.earlier
		cfg.Configure = func(p Identity, cfg *Config) {
			cfg.OnStatus = func(s replication.Status) { m.announce(nameOf(p), s) }
		}
	}}
	d.powerOn()
	for i, source := range m.sources {
		r := &shardReplica{shardHistory: source.shardHistory, disk: d, number: int32(i + 1), dir: fmt.Sprint("/s", i), adjust: func(cfg *ShardConfig) {
			n.next.adjust(cfg)
			cfg.Released = func(p Identity) bool {
				return source.leavers[p.Slot] != 0 && (n.closed || m.without == keepUntilCommitted) && (n.next.begun() || m.without == keepCopies)
			}
		}}
		r.restore()
		n.sources = append(n.sources, r)
	}
	m.t.Cleanup(func() { d.cut(nil, append(n.sources, n.next)...) })
	return n
}

// progressOf orders the states of a log. A recopy lowers its next offset.
func progressOf(st seglog.State) int64 { return st.Life()<<48 + st.Next }

func (n *splitNode) earlier(p Identity) (best Copy, ok bool) {
	names, _ := n.next.mem.List("/" + CopiesDir)
	for _, name := range names {
		c, err := ReadCopy(n.next.mem, vfs.Join("/"+CopiesDir, name))
		if err == nil && nameOf(c.Identity) == nameOf(p) && !c.Corrupt && progressOf(c.Manifest.Log) >= progressOf(best.Manifest.Log) {
			best, ok = c, true
		}
	}
	return best, ok
}

// keep turns partitions of a source's replica into copies, with the entries that the node has logged.
func (n *splitNode) keep(i int, chosen func(Identity) bool) {
	r := n.sources[i]
	r.must(r.shard.group.closeLogs())
	err := KeepFromShard(r.shard.cfg, func(restore func([]byte) error, apply func(*raft.Log) error) (err error) {
		var m ShardManifest
		if manifest := r.stored(); manifest != nil {
			m, _ = DecodeShardManifest(manifest)
			err = restore(manifest)
		}
		for next := int(m.Applied); next < n.logged[i] && err == nil; next++ {
			err = apply(r.log[next])
		}
		return err
	}, chosen)
	if r.must(err) {
		r.mem.ArmCrash(math.MaxInt64)
		r.restore()
	}
}

// checkKept fails if a node without a state of the new shard has lost records of a partition.
func (m *splitModel) checkKept(n *splitNode) {
	for i, r := range n.sources {
		n.logged[i] = max(n.logged[i], int(r.shard.applied.Load()))
		for _, p := range r.shard.Partitions() {
			n.had[nameOf(p.Identity())] = max(n.had[nameOf(p.Identity())], progressOf(p.log.State()))
		}
		n.showLog(i)
		stored := r.shard.Stored()
		for slot := range m.sources[i].leavers {
			p := identityOf(slot)
			if n.next.begun() || slices.Contains(stored, p) {
				continue
			}
			if c, _ := n.earlier(p); progressOf(c.Manifest.Log) < n.had[nameOf(p)] {
				m.fatalf("a node has deleted its records of %s", nameOf(p))
			}
		}
	}
}

func (n *splitNode) showLog(i int) {
	r := n.sources[i]
	r.shard.logAfter = func(index uint64) iter.Seq[*raft.Log] {
		return slices.Values(r.log[index:max(int(index), n.logged[i])])
	}
}

func (m *splitModel) announce(name string, s replication.Status) {
	if !s.Leading {
		return
	}
	if s.Term < m.epochs[name] {
		m.fatalf("the epoch of %s falls from %d to %d", name, m.epochs[name], s.Term)
	}
	m.epochs[name] = s.Term
}

// lead elects a replica, which may be far behind in applying its log, for a while.
func (m *splitModel) lead(r *shardReplica) {
	status := replication.Status{Leading: true, Term: r.term + 1}
	r.shard.group.entriesAfter = func(index uint64, limit int) ([]*raft.Log, bool) {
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
func (m *splitModel) seal(s *splitSource) {
	if s.leavers != nil {
		return
	}
	s.slots++
	s.alone[s.slots], s.leavers = machine(vfs.NewMem(), s.writer), map[uint32]uint32{}
	s.applyAlone(s.alone[s.slots], command{kind: kindEpochStart}, nil)
	split := Split{Into: 10}
	for _, slot := range slices.Sorted(maps.Keys(s.alone)) {
		if p := s.alone[slot]; slot == s.slots || slot%2 == 0 || len(m.sources) > 1 {
			p.freeze()
			m.slots++
			m.alone[m.slots], m.only, s.leavers[slot] = p, append(m.only, m.slots), m.slots
			split.Partitions = append(split.Partitions, identityOf(slot))
			delete(s.alone, slot)
			m.t.Cleanup(func() { _ = p.log.Close() })
		}
	}
	s.commit(encodeSeal(s.now, split), nil, nil)
}

// begin opens a node's replica of the new shard: with the sealed partitions, or empty if the split has ended.
func (m *splitModel) begin(n *splitNode) {
	if n.next.shard != nil {
		return
	}
	f := &Founding{FS: n.next.journal, Dir: "/t", Shard: 10}
	for i, r := range n.sources {
		leavers := m.sources[i].leavers
		if n.closed {
			if m.without != keepCopies {
				n.keep(i, func(p Identity) bool { return leavers[p.Slot] != 0 })
			}
			continue
		}
		switch m.without {
		case snapshotFirst:
			r.shard.durable.Store(math.MaxUint64)
		case aboveAllSeals:
			f.Term = 0
		}
		err := r.shard.HandOff(f, leavers)
		if errors.Is(err, ErrNoSnapshot) {
			r.snapshot(func() {})
		} else if !errors.Is(err, ErrNotSealed) {
			r.must(err)
		}
		if err != nil {
			return
		}
	}
	if !n.closed {
		manifest, err := f.Finish(nil)
		if m.term = max(m.term, f.Term); n.next.must(err) {
			n.next.must(n.next.store(manifest))
		}
	}
	if !n.next.mem.Crashed() {
		n.next.restore()
	}
}

// begun reports whether a replica of the new shard has a state.
func (r *shardReplica) begun() bool { return r.shard != nil && r.shard.applied.Load() > 0 }

// catchUp sends a follower the leader's snapshot, unless it is ahead. It returns what the follower must keep first.
func (r *shardReplica) catchUp(leader *shardReplica) (dropped []Identity) {
	if r.shard == nil || r == leader || !leader.begun() || leader.shard.applied.Load() <= r.shard.applied.Load() {
		return nil
	}
	manifest, _ := leader.snapshot(func() {})
	if errors.Is(r.shard.Staged(manifest), errDropped) {
		return r.shard.Dropped()
	}
	r.install(leader, manifest)
	return nil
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
	n.next.cut(m.rnd, append(n.sources, n.next)...)
	n.next.powerOn()
	if n.next.shard, n.closed = nil, n.closed && m.rnd.IntN(2) == 0; n.next.stored() != nil {
		n.next.restore()
	}
	for _, r := range n.sources {
		r.restore()
	}
}

// step is one thing that a node does. Its power may be cut at any write or sync of it.
func (m *splitModel) step(n, peer *splitNode) {
	i := m.rnd.IntN(len(m.sources))
	source := n.sources[i]
	dies := m.rnd.IntN(4) == 0
	if dies {
		source.mem.ArmCrash(1 + m.rnd.Int64N(30))
	}
	switch m.rnd.IntN(12) {
	case 0:
		m.lead(source)
	case 1:
		source.applyUpTo(m.rnd.IntN(len(source.log) + 1))
	case 2:
		source.snapshot(func() {})
	case 3:
		if dropped := source.catchUp(peer.sources[i]); dropped != nil {
			n.keep(i, func(p Identity) bool { return slices.Contains(dropped, p) })
		}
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
	case 11:
		m.seal(m.sources[i])
	}
	if m.rnd.IntN(3) == 0 && !source.mem.Crashed() {
		source.removeDeleted()
	}
	if dies {
		m.restart(n)
	}
	m.checkKept(n)
}

// run returns the first violation, or nothing.
func (m *splitModel) run() (found violation) {
	defer func() {
		p := recover()
		if text, _ := p.(string); strings.HasPrefix(text, "BUG: invariant") { // an omitted rule may break one first
			found = violation(text)
		} else if p != nil {
			var ok bool
			if found, ok = p.(violation); !ok {
				panic(p)
			}
		}
	}()
	// The last node is down for a while, and the first may be lost for good.
	steps := 130 * len(m.sources)
	downAt, upAt, loseAt := m.rnd.IntN(steps/2), m.rnd.IntN(steps), 15+m.rnd.IntN(2*steps)
	for i := range steps {
		if i == loseAt {
			m.nodes = m.nodes[1:]
		}
		up := len(m.nodes)
		if i >= downAt && i < upAt {
			up--
		}
		m.step(m.nodes[m.rnd.IntN(up)], m.nodes[m.rnd.IntN(up)])
	}
	m.settle()
	return ""
}

// settle has the nodes that are left go on without faults. They must end with all partitions in one shard each.
func (m *splitModel) settle() {
	for range 3 + len(m.sources) {
		for _, n := range m.nodes {
			for i, r := range n.sources {
				m.seal(m.sources[i])
				r.applyUpTo(len(r.log))
			}
			m.checkKept(n)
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
		m.restart(n)
		n.closed = true
		for _, r := range append(n.sources, n.next) {
			r.check()
			if r.removeDeleted(); len(r.shard.Partitions()) != len(r.alone) {
				m.fatalf("shard %d has %d partitions, want %d", r.number, len(r.shard.Partitions()), len(r.alone))
			}
		}
	}
}

func TestSplitModel(t *testing.T) {
	t.Parallel()
	seeds := 90
	if testing.Short() {
		seeds = 10
	}
	for seed := range testseed.Each(t, seeds) {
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
	for without, want := range map[rule]string{
		keepUntilCommitted: "are lost", snapshotFirst: "the file ends here", announceLate: "falls from", aboveAllSeals: "falls from", keepCopies: "has deleted",
	} {
		var found violation
		for seed := uint64(0); seed < 500 && !strings.Contains(string(found), want); seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) { found = newSplitModel(t, seed, without).run() })
		}
		if t.Logf("without %q: %s", without, found); !strings.Contains(string(found), want) {
			t.Errorf("nothing says %q", want)
		}
	}
}

func FuzzDecodeCopy(f *testing.F) {
	f.Add([]byte(`{"slot":2,"topic_id":"t","shard":4,"manifest":{"version":1,"log":{"start":5,"next":5},"segment_bytes":100}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeCopy(b)
		founding := Founding{FS: vfs.NewMem(), Dir: "/t", Shard: 10}
		if err != nil || founding.Add(1, c) != nil {
			return
		}
		manifest, err := founding.Finish(nil)
		if err == nil {
			_, err = DecodeShardManifest(manifest)
		}
		if err != nil {
			t.Fatalf("a shard cannot begin with %+v: %v", c, err)
		}
	})
}

// TestSnapshotWaitsForCopies: a late node's records outlast a snapshot of the source, also if it has only logged them.
func TestSnapshotWaitsForCopies(t *testing.T) {
	t.Parallel()
	m := newSplitModel(t, 0, "")
	late, source := m.nodes[2], m.sources[0]
	late.logged[0], m.nodes = len(source.log), m.nodes[:2]
	m.settle()
	late.showLog(0)
	dropped := late.sources[0].catchUp(m.nodes[0].sources[0])
	for slot := range source.slots { // not the last, which the seal has added
		if slices.Contains(dropped, identityOf(slot)) != (source.leavers[slot] != 0) {
			t.Fatalf("the snapshot waits for %v, of %v", dropped, source.leavers)
		}
	}
	late.keep(0, func(p Identity) bool { return slices.Contains(dropped, p) })
	late.showLog(0)
	if again := late.sources[0].catchUp(m.nodes[0].sources[0]); again != nil {
		t.Errorf("the snapshot still waits for %v", again)
	}
	for _, p := range dropped {
		if _, ok := late.earlier(p); !ok {
			t.Errorf("there is no copy of %v", p)
		}
	}
}

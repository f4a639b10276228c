package partition

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func remoteCommand(c remote.Change) command {
	payload, _ := json.Marshal(c)
	return command{kind: kindRemote, payload: payload}
}

func TestUploadAndEvictionAreDue(t *testing.T) {
	for name, c := range map[string]struct {
		RemoteSettings
		low     bool
		backlog int
		evict   int64
	}{
		"no limits":        {RemoteSettings{LocalTime: -1, LocalBytes: -1, LagTime: -1, LagBytes: -1}, false, 2, 0},
		"by size":          {RemoteSettings{LocalTime: -1, LocalBytes: 400, LagTime: -1, LagBytes: 200}, false, 1, 20},
		"by time":          {RemoteSettings{LocalTime: 5500 * time.Millisecond, LocalBytes: -1, LagTime: 2500 * time.Millisecond, LagBytes: -1}, false, 1, 10},
		"only if remote":   {RemoteSettings{LagTime: time.Hour, LagBytes: 1000}, false, 0, 30},
		"nearly full disk": {RemoteSettings{LocalTime: -1, LocalBytes: -1, LagTime: time.Hour, LagBytes: 1000}, true, 2, 20},
	} {
		l := tierLayout{settings: Settings{Remote: c.RemoteSettings}, now: time.UnixMilli(6000), copies: true, lowSpace: c.low}
		l.tiers.Runs = []remote.Run{{Extent: remote.Extent{Next: 30}}}
		for i := range int64(6) {
			l.log.Segments = append(l.log.Segments, seglog.SegmentInfo{Base: 10 * i, LastOffset: 10*i + 9, Bytes: 100, MaxTimestamp: 1000 * i})
		}
		var evict int64
		if e := l.eviction(); e != nil {
			evict = e.Offset
		}
		if len(l.backlog()) != c.backlog || evict != c.evict {
			t.Errorf("%s: uploads %d segments and evicts up to %d, want %d and %d", name, len(l.backlog()), evict, c.backlog, c.evict)
		}
	}
}

// TestFullFollowerKeepsTheLogStart removes segments up to the leader's local start, ahead of the entries.
func TestFullFollowerKeepsTheLogStart(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := machine(vfs.NewMem(), w)
	defer p.closeLog()
	apply := func(c command, data []byte) {
		t.Helper()
		if out := solo(p).apply(&raft.Log{Term: 1, Data: data, Extensions: c.encode()}); out.err != nil {
			t.Fatal(out.err)
		}
	}
	for range 3 {
		apply(command{kind: kindBatches}, batchOf(t, 50))
	}
	if err := errors.Join(p.log.SyncTo(p.log.State()), p.log.RemoveObsolete(p.log.State()), p.log.RemoveExpired(0, 100)); err != nil || p.log.Start() != 100 {
		t.Fatalf("the log starts at %d: %v", p.log.Start(), err)
	}
	p.publish()
	p.status.Leader = 2
	if _, err := p.Fetch(Fetch{MinOne: true, Follower: true}); !errors.Is(err, ErrNotLeader) {
		t.Errorf("a fetch gives %v, want a redirection to the leader", err)
	}
	if m := p.state.manifest(p.log.State()); m.state().tiers.Start != 0 {
		t.Errorf("the manifest raises the log start: %+v", m)
	}
	if due := p.group.maintainer.plan(p); due != nil {
		t.Errorf("plans %q before it has applied its log", due)
	}

	p.leading = true // after a recovery, the entries never come
	for _, ext := range p.group.maintainer.plan(p) {
		c, _ := decodeCommand(ext)
		apply(c, nil)
	}
	if start := p.Tier().State().Start; start != 100 {
		t.Errorf("the recovered log starts at %d, want 100", start)
	}
}

// TestRestoreKeepsAbortLinks pins the bytes of a marker, which replicas of all releases must write alike.
func TestRestoreKeepsAbortLinks(t *testing.T) {
	source, r := newTransactor(t), newTransactor(t)
	abort := func(r *transactor, producer int64) int64 {
		if err := r.write(txn(producer, 0, 1), "k", "v"); err != nil {
			t.Fatal(err)
		}
		return r.end(txn(producer, 0, 1), false).base
	}
	restored := abort(source, 1)
	data, _, err := source.p.Read(0, 1<<20, true)
	if err != nil {
		t.Fatal(err)
	}
	defer data.Release()
	r.apply(command{kind: kindRefillBegin, arg: [2]int64{1, 0}}, nil)
	r.apply(command{kind: kindRefill, arg: [2]int64{1}}, slices.Concat(data.Bytes()...))
	r.apply(command{kind: kindRefillEnd, arg: [2]int64{restored + 1, restored + 1}}, nil)
	if m, err := readAbortMarker(r.p.log, abort(r, 2)); err != nil || m.Link.Previous != restored {
		t.Errorf("the marker has the link %+v, want one to offset %d: %v", m.Link, restored, err)
	}
}

// TestUploadAndCompactionExcludeEachOther commits both, as a change of cleanup.policy can.
func TestUploadAndCompactionExcludeEachOther(t *testing.T) {
	begin := remoteCommand(remote.Change{Begin: &remote.Begin{Name: remote.Name{ID: 1}, Store: "a"}})
	compact := command{kind: kindCompact, arg: [2]int64{50}}
	for _, order := range [][2]command{{begin, compact}, {compact, begin}} {
		r := newTransactor(t)
		r.apply(command{kind: kindBatches}, batchOf(t, 50))
		r.apply(command{kind: kindRoll}, nil)
		r.apply(order[0], nil)
		solo(r.p).apply(&raft.Log{Term: 1, Extensions: order[1].encode()})
		if s := &r.p.state; (s.tiers.Pending.ID != 0) == (s.compactions.seq != 0) {
			t.Errorf("after %s: upload %+v and %d compactions", order[0].describe(), s.tiers.Pending, s.compactions.seq)
		}
	}
}

// TestFullShardOfTiersFits checks the sizes of 1,024 partitions with a TiB each, in four runs.
func TestFullShardOfTiersFits(t *testing.T) {
	const partitions, large, splitAt = 1024, 1 << 41, 4 << 20
	p := newTransactor(t).p
	evict := p.Tier().command(remote.Change{Evict: &remote.Evict{Offset: large, MaxTimestamp: large}})
	round := []item{{p: p, command: evict}, {p: p, command: evict}, {p: p, command: p.command(kindRoll)}, {p: p, command: p.command(kindLogStart)}}
	entry := len(encodeItems(0, slices.Repeat(round, partitions)))

	extent := remote.Extent{Next: large, Bytes: 1 << 28, MaxTimestamp: large}
	seg := remote.Segment{Name: remote.Name{Base: large, ID: 1 << 63}, Extent: extent, IndexBytes: 1 << 16, IndexCRC: 1 << 31}
	p.log.Skip(extent.Next)
	p.next = extent.Next
	p.state.tiers = remote.State{Store: "a", Pending: seg.Name, Runs: slices.Repeat([]remote.Run{{Extent: extent, Newest: seg, Previous: seg, Oldest: extent}}, 4)}
	manifest := partitions * len(persist(t, p))
	if t.Logf("a round of maintenance has %d bytes, and the manifest %d", entry, manifest); entry > maxEntryBytes || manifest > splitAt*3/4 {
		t.Error("that is too large")
	}
}

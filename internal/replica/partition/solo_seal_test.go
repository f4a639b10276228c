package partition

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

func TestSealedSolo(t *testing.T) {
	t.Parallel()
	mem, writer := vfs.NewMem(), seglog.NewWriter(seglog.WriterOptions{})
	defer writer.Close()
	entry := func(index, term uint64, ext, data []byte) *raft.Log {
		return &raft.Log{Type: raft.LogCommand, Index: index, Term: term, Extensions: ext, Data: data}
	}
	start, write := command{kind: kindEpochStart, arg: [2]int64{400}}.encode(), command{kind: kindBatches}.encode()
	log := []*raft.Log{
		entry(1, 7, start, nil), entry(2, 7, write, batchOf(t, 3)), entry(3, 7, encodeSeal(1, Split{Into: 10}), nil),
		entry(4, 9, start, nil), entry(5, 9, write, batchOf(t, 3)),
	}
	open := func() *Solo {
		p := machine(mem, writer)
		p.cfg.OnChange = func() {}
		p.cfg.OnStatus = func(s replication.Status) {
			if s.Leading {
				t.Error("a leader from after the seal announces the partition")
			}
		}
		p.group.entriesAfter = func(index uint64, _ int) ([]*raft.Log, bool) { return log[index:], true }
		return solo(p)
	}
	check := func(s *Solo, entries []*raft.Log, want error) {
		t.Helper()
		s.onStatus(replication.Status{Leading: true, Term: 9})
		if out := s.ApplyBatch(entries)[len(entries)-1]; out != void || s.p.next != 3 {
			t.Errorf("a write after the seal: %+v, next offset %d", out, s.p.next)
		}
		f := &Founding{FS: mem, Dir: "/t", Shard: 10}
		if err := s.HandOff(f, map[uint32]uint32{0: 4}); !errors.Is(err, want) || err == nil && (f.Term != 7 || f.partitions[0].Slot != 4) {
			t.Errorf("HandOff: %v, want %v; %+v", err, want, f)
		}
	}
	s, sink := open(), &manifestLog{fs: mem}
	check(s, log, ErrNoSnapshot)
	snap, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	restarted := open()
	if err := errors.Join(snap.Persist(sink), s.p.closeLog(), restarted.Restore(io.NopCloser(bytes.NewReader(sink.Bytes())))); err != nil {
		t.Fatal(err)
	}
	check(restarted, log[3:], nil)
	if err := restarted.p.closeLog(); err != nil {
		t.Error(err)
	}
}

func TestSoloLeaderSeals(t *testing.T) {
	e, cfg, changed := expect{t}, aloneOn(t, vfs.NewMem()), make(chan struct{}, 1)
	var announced atomic.Bool
	cfg.OnChange, cfg.OnStatus = func() { signal(changed) }, func(s replication.Status) { announced.Store(s.Leading) }
	cfg.Level, cfg.Term, cfg.MaintenanceInterval = func() int { return featurelevel.Merges }, 40, 1000*time.Hour
	p := e.openSolo(cfg)
	s, term := solo(p), leads(t, p)
	handOff := func(shard int32) error {
		return s.HandOff(&Founding{FS: cfg.Segments.FS, Dir: "/t", Shard: shard}, map[uint32]uint32{0: 1})
	}
	testwait.True(t, "the announcement", announced.Load)
	e.prints(nil, true, "[]", ErrNotSealed)(appendTo(p, Write{Batch: batchOf(t, 1)}).Err, term > 40, s.Seals(), handOff(10))
	s.WantSealed([]Split{{Into: 10, Plan: []byte{7}}})
	testwait.True(t, "the seal", func() bool { return len(changed) > 0 && !announced.Load() })
	e.is(errors.Join(s.Group().Propose(nil, encodeSeal(0, Split{Into: 11})).Error(), s.Group().Propose(s.EncodeReached(1, 2)).Error()), nil)
	e.prints(1, 2)(s.Reached())
	e.prints(Split{Into: 10, Plan: []byte{7}}, 0, false, true)(s.Seals()[0].Split, len(s.changes()), p.Tier().Leading(), p.log.State().Sealed)
	e.prints(nil, ErrNotSealed, nil)(s.Group().Snapshot(), handOff(11), handOff(10))
	e.prints(6)(valueOf(DecodeManifest(persist(t, p))).Version)
	s.stageMu.Lock()
	e.prints(ErrStaging)(handOff(10))
	s.stageMu.Unlock()

	cfg.Topic = "__consumer_offsets"
	old := solo(machine(nil, nil))
	old.WantSealed([]Split{{Into: 10}})
	old.WantSealed(nil)
	e.prints(true, false, false, 0)(s.CanSplit(), newSolo(cfg).CanSplit(), old.CanSplit(), len(old.changes()))
}

// A new leader announces a partition at once if its log has no unapplied seal, and else when its term has begun.
func TestLeaderAnnouncesOnceItKnowsTheSeals(t *testing.T) {
	for _, known := range []bool{false, true} {
		e, r, p := expect{t}, newSmallShard(t), newTransactor(t).p
		var announced bool
		p.cfg.OnStatus = func(s replication.Status) { announced = s.Leading }
		p.group.entriesAfter = func(uint64, int) ([]*raft.Log, bool) {
			return []*raft.Log{{}, {Extensions: p.command(kindExpire)}, r.log[0]}, known
		}
		r.shard.group.entriesAfter = p.group.entriesAfter
		solo(p).onStatus(replication.Status{Leading: true, Term: 2})
		r.shard.onStatus(replication.Status{Leading: true, Term: 2})
		e.prints(known, known, true)(announced, r.announced[1], r.announced[0])
		solo(p).ApplyBatch([]*raft.Log{{Type: raft.LogConfiguration}, {Term: 2, Extensions: solo(p).epochStart()}})
		r.shard.ApplyBatch([]*raft.Log{{Type: raft.LogConfiguration}, {Term: 2, Extensions: r.shard.epochStart()}})
		e.prints(true, true)(announced, r.announced[1])
		solo(p).onStatus(replication.Status{Term: 3})
		r.shard.onStatus(replication.Status{Term: 3})
		e.prints(false, false)(announced, r.announced[1])
	}
}

package partition

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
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

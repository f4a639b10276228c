package partition

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// TestTermBatches: batches that were meant for a term are void in another.
func TestTermBatches(t *testing.T) {
	writer := seglog.NewWriter(seglog.WriterOptions{})
	defer writer.Close()
	p := machine(vfs.NewMem(), writer)
	if err := p.cfg.Segments.FS.MkdirAll("/p"); err != nil {
		t.Fatal(err)
	}
	entry := func(index, term uint64, c command) *outcome {
		return solo(p).ApplyBatch([]*raft.Log{{
			Type: raft.LogCommand, Index: index, Term: term, Data: append([]byte(nil), batchOf(t, 1)...), Extensions: c.encode(),
		}})[0].(*outcome)
	}
	for i, test := range []struct {
		meant int64
		term  uint64
		want  error
		next  int64
	}{
		{7, 7, nil, 1},
		{7, 9, ErrOtherTerm, 1}, // leadership was lost and regained meanwhile
		{9, 9, nil, 2},
		{0, 9, ErrOtherTerm, 2},
	} {
		out := entry(uint64(i+1), test.term, command{kind: kindTermBatches, arg: [2]int64{test.meant}})
		if !errors.Is(out.err, test.want) || test.want == nil && (out.err != nil || out.batches[0].err != nil) {
			t.Errorf("entry %d: %+v, want %v", i, out, test.want)
		}
		if p.next != test.next {
			t.Errorf("entry %d: %d records, want %d", i, p.next, test.next)
		}
	}
	if !errors.Is(ErrOtherTerm, ErrNotLeader) {
		t.Error("clients look for the leader on another error than ErrNotLeader")
	}
	if err := p.log.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestReachedDoesNotFall: an earlier leader's kindReached entry may be committed late.
func TestReachedDoesNotFall(t *testing.T) {
	writer := seglog.NewWriter(seglog.WriterOptions{})
	defer writer.Close()
	p := machine(vfs.NewMem(), writer)
	if err := p.cfg.Segments.FS.MkdirAll("/p"); err != nil {
		t.Fatal(err)
	}
	for _, at := range [][2]int64{{1, 5}, {1, 4}, {0, 9}} {
		solo(p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 7, Extensions: command{kind: kindReached, arg: at}.encode()}})
		if epoch, generation := solo(p).Reached(); epoch != 1 || generation != 5 {
			t.Errorf("the assignment that was reached went from 1.5 to %d.%d", epoch, generation)
		}
	}
	if err := p.log.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestServesInItsTermOnly: a leader serves only after its current term's first entry is applied. Until
// then, its high watermark may be lower than clients have seen.
func TestServesInItsTermOnly(t *testing.T) {
	writer := seglog.NewWriter(seglog.WriterOptions{})
	defer writer.Close()
	p := machine(vfs.NewMem(), writer)
	if err := p.cfg.Segments.FS.MkdirAll("/p"); err != nil {
		t.Fatal(err)
	}
	serves := func(when string, want bool) {
		t.Helper()
		_, _, err := p.Read(0, 1, true)
		if _, leading := p.Offsets(); leading != want || (err == nil) != want || err != nil && !errors.Is(err, ErrNotLeader) {
			t.Errorf("%s: leading %v, read: %v", when, leading, err)
		}
	}
	begin := func(term uint64) {
		solo(p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: term, Extensions: command{kind: kindEpochStart, arg: [2]int64{1 << 20}}.encode()}})
	}
	begin(3)
	serves("a follower", false)
	solo(p).onStatus(replication.Status{Leader: 1, Term: 5, Leading: true})
	serves("elected in term 5", false)
	begin(5)
	serves("term 5 has begun", true)
	solo(p).onStatus(replication.Status{Leader: 2, Term: 6})
	serves("another leads", false)
	solo(p).onStatus(replication.Status{Leader: 1, Term: 7, Leading: true})
	serves("elected again in term 7", false)
	begin(7)
	serves("term 7 has begun", true)
	if err := p.log.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestTermsDoNotMix: an entry has batches of one term only, in the order in which
// they came.
func TestTermsDoNotMix(t *testing.T) {
	p, q := queueOnly()
	for _, term := range []uint64{0, 0, 5, 5, 5, 6, 0} {
		q.pushLocked(p, pending{Write: Write{Batch: []byte("b"), Term: term}})
	}
	for _, want := range []struct {
		n    int
		term uint64
	}{{2, 0}, {3, 5}, {1, 6}, {1, 0}, {0, 0}} {
		items := takeBatches(q)
		if len(items) != want.n || want.n > 0 && items[0].Term != want.term {
			t.Fatalf("took %d batches %+v, want %+v", len(items), items, want)
		}
		if want.n > 0 {
			q.entryDone()
		}
	}
	q.hold(context.Background())()
}

// TestEntriesFitTheLog: an entry fits the smallest write-ahead log file: 1 MiB, less 8 KiB of header.
func TestEntriesFitTheLog(t *testing.T) {
	p, q := queueOnly()
	for range 64 {
		q.pushLocked(p, pending{Write: Write{Batch: make([]byte, 16<<10)}})
	}
	if data := q.gather(q.take()); len(data) > 1<<20-9<<10 {
		t.Errorf("an entry of %d bytes", len(data))
	}
}

// batchOf returns a batch with the given number of records and no producer id.
func batchOf(t *testing.T, records int) []byte {
	t.Helper()
	b := make([]byte, 61, 80)
	be := binary.BigEndian
	b[16] = 2
	be.PutUint32(b[23:], uint32(records-1))
	be.PutUint32(b[57:], uint32(records))
	for i := 43; i < 57; i++ {
		b[i] = 0xff // no producer
	}
	for i := range records {
		b = append(b, 14, 0, 0, byte(2*i), 1, 2, 'v', 0)
	}
	be.PutUint32(b[8:], uint32(len(b)-12))
	be.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	if _, err := checker(time.Now()).appender.check(&Write{Batch: b}, &Settings{}); err != nil {
		t.Fatal(err)
	}
	return b
}

package partition

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// whenOpened calls a function before a file is opened for reading.
type whenOpened struct {
	vfs.FS
	call func()
}

func (w *whenOpened) Open(name string) (vfs.File, error) {
	w.call()
	return w.FS.Open(name)
}

// TestFollowerBehind: an offset above a follower's high watermark may exist. Reporting it as out of
// range would make the consumer reset its position.
func TestFollowerBehind(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	applyTo(t, command{kind: kindBatches}, batchOf(t, 10), p)
	applyTo(t, command{kind: kindLogStart, arg: [2]int64{5}}, nil, p)
	raft, err := aloneOn(t, vfs.NewMem()).Host.OpenGroup(replication.GroupConfig{Replica: 1, Initial: []uint64{1, 2}, StateMachine: solo(machine(vfs.NewMem(), w))})
	if err != nil {
		t.Fatal(err)
	}
	p.group.raft.Store(raft)
	p.status = replication.Status{Leader: 2, Term: 1}
	for offset, want := range map[int64]error{4: ErrOutOfRange, 5: nil, 10: nil, 11: ErrNotAvailable} {
		got, err := p.Fetch(Fetch{Offset: offset, MaxBytes: 1, MinOne: true, Follower: true})
		data := got.Data
		if !errors.Is(err, want) {
			t.Errorf("offset %d: %v, want %v", offset, err, want)
		}
		data.Release()
	}
}

// TestMaxTimestampWhileWritten: the record with the greatest timestamp is found though
// it came after the high watermark was looked at.
func TestMaxTimestampWhileWritten(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	fsys := &whenOpened{vfs.NewMem(), func() {}}
	p := machine(fsys, w)
	if err := errors.Join(fsys.MkdirAll("/p"), p.ensureLog()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = p.log.Close() }()
	p.status = replication.Status{Leading: true, Term: 1}
	applyTo(t, command{kind: kindEpochStart, arg: [2]int64{1 << 20}}, nil, p)
	applyTo(t, command{kind: kindBatches}, timed(1000, 1000, 1000), p)
	if err := solo(p).Restore(io.NopCloser(bytes.NewReader(persist(t, p)))); err != nil { // drop the buffers, so that reads open files
		t.Fatal(err)
	}
	if err := p.log.Append(timed(2000, 2000, 2000), p.next, 1); err != nil { // an ApplyBatch is under way
		t.Fatal(err)
	}
	fsys.call = func() { // the ApplyBatch ends
		fsys.call = func() {}
		p.next++
		p.publish()
	}
	if offset, ts, epoch, ok, err := p.MaxTimestamp(t.Context()); offset != 1 || ts != 2000 || epoch != 1 || !ok || err != nil {
		t.Errorf("offset %d, timestamp %d, epoch %d, %t, %v", offset, ts, epoch, ok, err)
	}
}

func TestWhoServesFetches(t *testing.T) {
	f := func(want error, status replication.Status, change func(*Partition)) {
		t.Helper()
		r := newTransactor(t)
		r.apply(command{kind: kindBatches}, timed(5, 5, 5))
		r.prints(ErrOutOfRange, nil)(errOf(r.p.Read(2, 1, true)), errOf(r.p.Read(1, 1, true)))
		got := valueOf(r.p.Fetch(Fetch{MaxBytes: 1000}))
		r.prints(r.p.Size(), Offsets{HighWatermark: 1, LastStable: 1, Epoch: 1})(got.Data.Len(), got.Offsets)
		got.Data.Release()
		r.p.setStatus(status)
		change(r.p)
		r.is(errOf(r.p.Fetch(Fetch{Follower: true})), want)
	}
	follows := replication.Status{Leader: 2}
	f(nil, follows, func(*Partition) {})
	f(ErrNotLeader, replication.Status{}, func(*Partition) {})
	f(ErrNotLeader, replication.Status{Leader: 1, Leading: true, Term: 2}, func(*Partition) {})
	f(ErrNotLeader, follows, func(p *Partition) { p.stopServing() })
	f(ErrNotLeader, follows, func(p *Partition) { p.sealedFor.Store(1) })
}

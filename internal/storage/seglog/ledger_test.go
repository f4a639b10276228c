package seglog

import (
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestLedgerKnowsUnwrittenBytes(t *testing.T) {
	mem := vfs.NewMem()
	ledger := &diskspace.Ledger{FS: mem}
	ledger.Below[diskspace.Full], ledger.Floor = 1, 2000
	mem.SetCapacity(1099)
	owed := func() int64 { s := ledger.Measure(); return s.Free - s.Available }
	l := mustOpen(t, Options{FS: mem, Dir: "log", SegmentBytes: 400, Writer: testWriter(t, WriterOptions{Ledger: ledger, IdleAfter: time.Hour})}, State{})
	expect.That(l.Append(rigBytes(t, 0, 1), 0, 1), l.SyncTo(l.State()), owed(), mem.Used()).Is(t, nil, syscall.ENOSPC, 100, 0)
	l.SetStart(1)
	expect.That(l.RemoveObsolete(l.State()), owed()).Is(t, nil, 0)
	mem.SetCapacity(0)
	expect.That(l.Append(rigBytes(t, 1, 2), 1, 1), l.SyncTo(l.State()), owed()).Is(t, nil, nil, 0)
	expect.That(l.Append(rigBytes(t, 2, 3), 2, 1), l.Close(), owed()).Is(t, nil, nil, 0)
}

func TestRepairLeavesTheFloor(t *testing.T) {
	mem := vfs.NewMem()
	ledger := &diskspace.Ledger{FS: mem, Limits: diskspace.Limits{Floor: 2000}}
	mem.SetCapacity(2099)
	fetch := func(_ int64, p []byte, _ int64) (int, error) { return len(p), nil }
	expect.That(MendClosed(mem, ledger, "p/log", "p/damaged", SegmentInfo{Bytes: 100}, fetch), mem.Used()).Is(t, syscall.ENOSPC, 0)
}

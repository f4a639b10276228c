package diskspace

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func newLedger(free int64) (*Ledger, *vfs.Mem) {
	mem := vfs.NewMem()
	mem.SetCapacity(free)
	return &Ledger{FS: mem, Limits: Limits{Below: [...]int64{0, 3000, 2000, 1000, 500, 250}, Floor: 100}}, mem
}

func TestLevels(t *testing.T) {
	l, mem := newLedger(0)
	l.Owe(50)
	for _, step := range []struct {
		available int64
		want      Level
	}{
		{3000, Ample}, {2000, Scarce}, {1999, Full}, {999, Low}, {500, Low}, {499, Critical}, {249, Exhausted},
		{624, Critical}, {625, Low}, {2499, Full}, {2500, Scarce}, {3000, Ample},
	} {
		if mem.SetCapacity(step.available + 50); l.Measure().Level != step.want {
			t.Errorf("%+v: got %+v", step, l.State())
		}
	}
	mem.SetCapacity(1)
	expect.That(l.Measure().Starved, (&Ledger{FS: mem}).Measure().Level, (*Ledger)(nil).Measure().Level).Is(t, true, Ample, Ample)
}

func TestInodes(t *testing.T) {
	l, mem := newLedger(0)
	mem.SetInodes(32)
	var levels []Level
	for i := range 32 {
		expect.NoError(t, mem.MkdirAll(fmt.Sprint(i)))
		levels = append(levels, l.Measure().Level)
	}
	_, err := mem.Create("file")
	expect.That(levels[27:], l.State().FewInodes).Is(t, fmt.Sprint([]Level{Ample, Low, Low, Critical, Critical}), true)
	expect.That(err, mem.MkdirAll("dir"), l.Promise(1, 0), l.Promise(1, 1)).Is(t, syscall.ENOSPC, syscall.ENOSPC, syscall.ENOSPC, nil)
}

func TestPromise(t *testing.T) {
	for _, c := range []struct{ bytes, frees, needs int64 }{{300, 0, 1300}, {300, 200, 1100}, {300, 300, 400}, {2000, 1990, 2100}} {
		l, mem := newLedger(c.needs - 1)
		err := l.Promise(c.bytes, c.frees)
		mem.SetCapacity(c.needs)
		expect.That(err, errors.Is(err, ErrPromised), l.Promise(c.bytes, c.frees), l.Measure().Available).Is(t, syscall.ENOSPC, false, nil, c.needs-c.bytes)
		expect.That(errors.Is(l.Promise(c.bytes, c.frees), ErrPromised)).Is(t, c.bytes > c.frees)
	}
}

func TestSpendLeavesTheFloor(t *testing.T) {
	const large = smallWrite + 1
	l, mem := newLedger(large + 100)
	write := func() error { return nil }
	beside := func() error { return l.Spend(51, write) }
	expect.That(l.Spend(large+1, write), l.Spend(large, beside), l.Spend(large, write)).Is(t, syscall.ENOSPC, syscall.ENOSPC, nil)
	mem.SetCapacity(60)
	expect.That(l.Spend(10, write), l.Spend(11, write)).Is(t, nil, syscall.ENOSPC)
}

// A quota does not show in the free space.
func TestFailedWriteCountsAsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLedger(0)
		expect.That(l.Spend(1, func() error { return syscall.ENOSPC }), l.Measure().Level).Is(t, syscall.ENOSPC, Critical)
		time.Sleep(failureCounts)
		expect.That(l.Measure().Level).Is(t, Ample)
	})
}

type noFreeInodes struct{ *vfs.Mem }

func (noFreeInodes) Inodes(string) (free, total uint64) { return 0, 1000 }

func TestFileSystemThatReportsNoInodes(t *testing.T) {
	l, mem := newLedger(0)
	l.FS, l.Dir = noFreeInodes{mem}, "data"
	mem.SetInodes(1)
	expect.That(mem.MkdirAll("data"), l.Measure().Level).Is(t, nil, Critical)
	mem.SetInodes(0)
	expect.That(l.Measure().Level, l.Promise(1, 0)).Is(t, Ample, nil)
}

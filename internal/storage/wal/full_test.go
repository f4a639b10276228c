package wal

import (
	"bytes"
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// fullDisk is a log on a disk without room for more files. It has a next file and a
// reserve.
func fullDisk(t *testing.T) (*vfs.Mem, *Log) {
	t.Helper()
	m := newMem(t)
	l := settledAt(t, m, 32<<10)
	m.SetCapacity(m.Used())
	return m, l
}

// fill sets values of a size until the log, with its reserve, has no room for another.
func fill(t *testing.T, l *Log, size int) {
	t.Helper()
	g := l.Group(100)
	for {
		err := g.Set(le.AppendUint16(nil, uint16(len(g.stable))), make([]byte, size))
		if errors.Is(err, syscall.ENOSPC) {
			return
		}
		must(t, err)
	}
}

// TestRemovalOnAFullDisk: a removal that finds no room is written once there is some, and
// before what its group writes then.
func TestRemovalOnAFullDisk(t *testing.T) {
	m, l := fullDisk(t)
	g := l.Group(1)
	must(t, g.StoreLogs(entries(1, 5, 1, 100)))
	fill(t, l, 0)
	must(t, g.DeleteRange(1, 5))
	fill(t, l, 0) // takes the removal along
	m.SetCapacity(0)
	until(t, "space", func() bool { return g.StoreLog(entry(9, 1, 100)) == nil })
	must(t, l.Close())
	wantRange(t, openAgain(t, l).Group(1), 9, 9)
}

// TestOrderOnAFullDisk: an entry that finds no room is written before those that were
// taken in meanwhile.
func TestOrderOnAFullDisk(t *testing.T) {
	m := newMem(t)
	var stepwise atomic.Bool
	syncs, on := make(chan struct{}), make(chan struct{})
	l := settledAt(t, vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if op == vfs.OpSync && stepwise.Load() {
			syncs <- struct{}{}
			<-on
		}
		return nil
	}), 32<<10)
	m.SetCapacity(m.Used())
	fill(t, l, 2000)
	stepwise.Store(true)
	g := l.Group(1)
	promise(g, entry(1, 1, 10))
	<-syncs
	promise(g, entry(2, 1, 10))
	promise(g, entry(3, 1, 3000)) // no room
	on <- struct{}{}
	<-syncs
	promise(g, entry(4, 1, 3000))
	stepwise.Store(false)
	on <- struct{}{}
	until(t, "both wait for room", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return len(l.queue) == 2 })
	m.SetCapacity(0)
	must(t, g.AwaitDurable(4))
	must(t, l.Close())
	wantRange(t, openAgain(t, l).Group(1), 1, 4)
}

// TestReserveCrashes: a log that loses power while it moves on to its reserve opens
// again, with all that was acknowledged.
func TestReserveCrashes(t *testing.T) {
	value := make([]byte, 2000)
	for n, crashed := int64(1), true; crashed; n++ {
		m, l := fullDisk(t)
		last := uint64(0)
		for l.Group(1).StoreLog(entry(last+1, 1, 1000)) == nil {
			last++
		}
		m.ArmCrash(n)
		err := l.Group(2).Set([]byte("a"), value)
		crashed = m.Crashed()
		if err != nil && !crashed {
			t.Fatal(err)
		}
		m.ArmCrash(1)
		l.Close()
		m.Crash(nil)
		l = openAgain(t, l)
		wantRange(t, l.Group(1), 1, last)
		if err == nil {
			wantValue(t, l.Group(2), "a", string(value))
		}
	}
}

// TestReleaseReserve: the log leaves the released space to others, still has room for votes, and
// takes the space back when the disk has room.
func TestReleaseReserve(t *testing.T) {
	m, l := fullDisk(t)
	whole := m.Used()
	l.SetTight(true)
	l.ReleaseReserve()
	released := func() bool { return m.Used() <= whole-l.opts.reserveSize() }
	until(t, "the reserve to go", released)
	g := l.Group(1)
	var err error
	for i := uint64(1); err == nil; i++ {
		err = g.StoreLog(entry(i, 1, int(l.opts.maxRequest())-1000))
	}
	if !errors.Is(err, syscall.ENOSPC) || !released() {
		t.Fatalf("appends ended with %v, with %d of %d bytes used", err, m.Used(), whole)
	}
	for term := range uint64(50) {
		must(t, g.SetUint64([]byte("CurrentTerm"), term+1))
	}
	m.SetCapacity(0)
	l.SetTight(false)
	until(t, "a new reserve", func() bool {
		l.Refuses() // looks for space
		_, err := m.Stat(vfs.Join(l.opts.Dir, reserveName))
		return err == nil
	})
}

// TestReserveStaysForVotes: a log whose files are full keeps its reserve, because raft cannot do without votes.
func TestReserveStaysForVotes(t *testing.T) {
	_, l := fullDisk(t)
	g := l.Group(1)
	for i := uint64(1); g.StoreLog(entry(i, 1, int(l.opts.kept()/4))) == nil; {
		i++
	}
	l.SetTight(true)
	l.ReleaseReserve()
	for term := range uint64(4) { // more than the last file takes
		must(t, g.Set([]byte("vote"), bytes.Repeat([]byte{byte(term)}, int(l.opts.kept()/8))))
	}
}

func TestFullLogSharesItsReserve(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		m := newMem(t)
		isLog := func(name string) bool { return strings.HasSuffix(name, ".wal") }
		watched := vfs.NewWatched(vfs.NewCounted(m, func(string, string) {}), isLog, isLog)
		l := settledAt(t, watched, 256<<10)
		whole, last := m.Used(), uint64(0)
		m.SetCapacity(whole)
		store := func(size int) (n int) {
			for ; l.Group(1).StoreLog(entry(last+1, 1, size)) == nil; n++ {
				last++
			}
			return n
		}
		store(32000)
		l.SetTight(true)
		l.ReleaseReserve()
		audit(t, l)
		must(t, errors.Join(watched.Check(), l.Close()))
		opts := small(m)
		opts.FileSize = 256 << 10
		l = open(t, opts)
		l.SetTight(true)
		l.ReleaseReserve()
		equal(t, whole-m.Used(), 64<<10)
		equal(t, store(32000), 4)
		store(pageSize)
		equal(t, store(1000) > 8, true)
		store(1)
		equal(t, l.Refuses(), false) // so the node takes part in elections
		equal(t, store(0) > 100, true)
		equal(t, l.Refuses(), true)
		for term := range uint64(50) {
			must(t, l.Group(1).SetUint64([]byte("CurrentTerm"), term+1))
		}
		must(t, l.Close())
		m.SetCapacity(0)
		got, err := settledAt(t, m, 256<<10).Group(1).LastIndex()
		must(t, err)
		equal(t, got, last)
	})
}

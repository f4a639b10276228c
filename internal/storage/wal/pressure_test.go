package wal

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// roomy opens a log with a limit of 16 files, in fake time.
func roomy(t *testing.T, fsys vfs.FS, onPressure func()) *Log {
	opts := small(fsys)
	opts.SizeLimit, opts.slowDown, opts.OnPressure = 16*opts.FileSize, 0, onPressure
	defer synctest.Wait()
	return open(t, opts)
}

func TestAppendsSlowDownNearTheLimit(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var calls atomic.Int32
		l := roomy(t, newMem(t), func() { calls.Add(1) })
		g, other, next := l.Group(1), l.Group(2), uint64(0)
		wait := func(store func([]*raft.Log) error) time.Duration {
			began := time.Now()
			next++
			must(t, store(entries(next, next, 1, 1)))
			return time.Since(began)
		}
		for files := uint64(1); files <= 14; files++ { // the next file and the reserve come on top
			must(t, g.StoreLog(entry(files, 1, 19000)))
			audit(t, l)
			equal(t, calls.Swap(0) > 0, files >= 8)
			want := map[uint64]time.Duration{12: maxSlowDown, 13: maxSlowDown, 14: time.Second}[files]
			equal(t, wait(other.QueueLogs), want)
			equal(t, wait(other.StoreLogs), want)
			equal(t, calls.Swap(0) > 0, want > 0)
		}
		began := time.Now()
		must(t, l.Group(3).StoreLogs([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: []byte("voters")}, entry(2, 1, 0)}))
		equal(t, time.Since(began), "0s")
		must(t, l.Drop(3))
		g.Park(true)
		equal(t, wait(other.StoreLogs), "0s")
		g.Park(false)
		time.AfterFunc(time.Millisecond, func() { equal(t, errors.Join(other.DeleteRange(1, 28), l.Drop(1)), nil) })
		equal(t, wait(other.StoreLogs), time.Millisecond)
		audit(t, l)
		equal(t, len(l.spares), maxSpares)
		must(t, l.Close())
		l = roomy(t, l.opts.FS.(patientFS).FS, nil)
		before := l.Stats()
		equal(t, before.SizeBytes-before.UsedBytes, maxSpares*l.opts.FileSize)
		must(t, l.Group(1).StoreLog(entry(1, 1, 20000)))
		l.ReleaseReserve()
		audit(t, l)
		equal(t, l.Stats().SizeBytes, before.SizeBytes)
		l.SetTight(true)
		audit(t, l)
		equal(t, l.Stats().SizeBytes, 3*l.opts.FileSize)
		l.ReleaseReserve()
		audit(t, l)
		l.SetTight(true)
		audit(t, l)
		equal(t, l.Stats().SizeBytes, 2*l.opts.FileSize)
		l.SetTight(false)
		audit(t, l)
		equal(t, l.Stats().SizeBytes, 3*l.opts.FileSize)
	})
}

func TestRemovalsAreWrittenInBulk(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		l := roomy(t, newMem(t), nil)
		must(t, l.Group(1).StoreLogs(entries(1, flushLazy, 1, 0)))
		before := l.Written()
		equal(t, before, batchHead+flushLazy*frameHead)
		for i := range uint64(flushLazy) {
			equal(t, l.Written(), before)
			must(t, l.Group(1).DeleteRange(0, i+1))
			audit(t, l)
		}
		equal(t, l.Stats().LiveBytes, 0)
	})
}

func TestFullDiskIsProbedAgain(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		m := newMem(t)
		l := roomy(t, m, nil)
		m.SetCapacity(m.Used())
		g := l.Group(1)
		must(t, g.StoreLogs(entries(1, 2, 1, 14000)))
		audit(t, l)
		equal(t, l.Refuses(), false)
		equal(t, errors.Is(g.QueueLogs(entries(3, 3, 1, 14000)), syscall.ENOSPC), true)
		equal(t, l.Refuses(), true)
		time.Sleep(refusalCounts)
		equal(t, l.Refuses(), false)
		fill(t, l, 0)
		must(t, g.DeleteRange(1, 1))
		fill(t, l, 0)
		time.Sleep(refusalCounts)
		equal(t, l.Refuses(), true)
		audit(t, l)
		m.SetCapacity(0)
		for _, full := range []bool{true, false} {
			l.Refuses()
			audit(t, l)
			equal(t, l.Stats().Full, full)
			time.Sleep(retryAfter)
		}
		must(t, g.StoreLogs([]*raft.Log{entry(3, 1, 40000), entry(4, 1, 24000)}))
		audit(t, l)
		equal(t, l.next.size, l.opts.FileSize)
	})
}

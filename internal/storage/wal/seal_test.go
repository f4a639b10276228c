package wal

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// eachEnd stores one batch that ends near the end of a page or of the file.
func eachEnd(t *testing.T, check func(t *testing.T, m *vfs.Mem, l *Log, file string, end int64)) {
	for _, page := range []int64{dataOffset + pageSize, small(nil).FileSize - pageSize, small(nil).FileSize} {
		for _, left := range []int64{0, batchHead - 1, batchHead, batchHead + 1, 1000} {
			inFakeTime(t, func(t *testing.T) {
				m := newMem(t)
				l := open(t, small(m))
				synctest.Wait()
				t.Logf("the batch ends %d bytes before %d", left, page)
				must(t, l.Group(1).StoreLog(entry(1, 1, int(page-left-dataOffset-batchHead-frameHead))))
				check(t, m, l, l.path(1), page-left)
			})
		}
	}
}

// killIdle ends an idle log like a crash, after its writes have reached the disk.
func killIdle(t *testing.T, m *vfs.Mem, l *Log) {
	time.Sleep(3 * sealAfter)
	volume, err := m.Volume(l.opts.Dir)
	must(t, err)
	must(t, volume.Sync())
	kill(m, l)
}

func kill(m *vfs.Mem, l *Log) {
	m.ArmCrash(1)
	l.Close()
	m.Crash(nil)
}

func TestFlipInAnIdleLogIsCorruption(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		eachEnd(t, func(t *testing.T, m *vfs.Mem, l *Log, file string, end int64) {
			if restarted {
				kill(m, l)
				l = open(t, small(m))
			}
			position := l.Position()
			killIdle(t, m, l)
			equal(t, l.Position(), position)
			for _, at := range []int64{dataOffset, end - 1} {
				flip(t, m, file, at)
				wantDamage(t, small(m), file, dataOffset, end)
				flip(t, m, file, at)
			}
			wantRange(t, open(t, small(m)).Group(1), 1, 1)
		})
	}
}

func TestLostLastPageAfterCloseIsCorruption(t *testing.T) {
	eachEnd(t, func(t *testing.T, m *vfs.Mem, l *Log, file string, end int64) {
		must(t, l.Close())
		m.Crash(nil)
		f, err := m.OpenWrite(file)
		must(t, err)
		must(t, errOf(f.WriteAt(make([]byte, pageSize), roundToPage(end)-pageSize)))
		must(t, f.Close())
		wantDamage(t, small(m), file, dataOffset, end)
	})
}

func TestBatchesAfterASealMayBeTorn(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		tr := record(t, func(w *scribe) {
			for _, size := range []int{100, 3790, 100, 3000} {
				w.store(1, 1, size)
				time.Sleep(3 * sealAfter)
			}
		})
		p := newPlayer(tr)
		for i, c := range tr.ops {
			if c.kind == wrote && c.off >= dataOffset {
				p.everyByte(t, i, 97)
			}
			p.next(i)
		}
	})
}

func TestSealCostsOneWriteWhenIdle(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		fsys := newTraced(newMem(t))
		l := open(t, small(fsys))
		operations := func(pause time.Duration) int {
			time.Sleep(pause)
			synctest.Wait()
			fsys.tr.mu.Lock()
			defer fsys.tr.mu.Unlock()
			n := len(fsys.tr.ops)
			fsys.tr.ops = nil
			return n
		}
		operations(time.Hour)
		for _, e := range entries(1, 10, 1, 100) {
			must(t, l.Group(1).StoreLog(e))
			equal(t, operations(sealAfter*2/3), 2) // a write and a sync
		}
		equal(t, operations(time.Hour), 1)
	})
}

// A seal begins the small file that a full disk has made of the reserve, and the next entry does not fit it.
func TestFileThatASealBeganMayStayEmpty(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		m := newMem(t)
		opts := small(m)
		opts.SizeLimit = 1 << 30 // no file is released
		l := open(t, opts)
		synctest.Wait()
		m.SetCapacity(m.Used())
		g, whole := l.Group(1), int(l.opts.maxRequest()-frameHead)
		must(t, g.StoreLog(entry(1, 1, whole)))
		must(t, g.StoreLog(entry(2, 1, whole)))
		l.SetTight(true)
		l.ReleaseReserve()
		time.Sleep(3 * sealAfter)
		m.SetCapacity(0)
		l.SetTight(false)
		must(t, g.StoreLog(entry(3, 1, whole)))
		must(t, l.Close())
		wantRange(t, openAgain(t, l).Group(1), 1, 3)
	})
}

func TestReadIgnoresTheSealOfAnEarlierFile(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		m := newMem(t)
		l := open(t, small(m))
		must(t, l.Group(1).StoreLog(entry(1, 1, 10000)))
		time.Sleep(3 * sealAfter)
		must(t, l.Group(1).StoreLog(entry(2, 1, 15000)))
		must(t, l.Close())
		flip(t, m, l.path(1), dataOffset)
		found := 0
		must(t, Read(m, l.opts.Dir, Visitor{
			Frame:  func(Frame) error { return nil },
			Damage: func(*DamageError) error { found++; return nil },
			File:   func(FileReport) error { return nil },
		}))
		equal(t, found, 1)
	})
}

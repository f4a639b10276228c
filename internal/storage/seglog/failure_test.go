package seglog

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
)

// The tests here fail each file operation of a call in turn.

func TestSyncWithFailures(t *testing.T) {
	for _, before := range []int{0, 1} {
		testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
			r := rigOn(t, d, 0)
			r.opts.Dir, r.opts.Late = "shard/log", true
			r.restart()
			expect.That(r.files(".", "")).Is(t, "[log]")
			r.add(before)
			r.restart()
			r.add(2)
			st := r.State()
			if !d.Try(t, "", func() error { return r.SyncTo(st) }) {
				expect.That(r.fatal.Load(), r.SyncTo(st), r.Append(rigBytes(t, 9, 10), 9, 1), r.RemoveExpired(0, 1), r.fatal.Load()).
					Is(t, 1, testdisk.ErrInjected, testdisk.ErrInjected, testdisk.ErrInjected, 1)
				return
			}
			expect.That(d.Count("^syncdir"), r.SyncTo(st), d.Count("")).Is(t, 3-3*before, nil, 0)
			r.add(1)
			expect.That(r.SyncTo(r.State()), d.Count("")).Is(t, nil, 2) // a write and a sync
			r.restart()
			r.holds(0, st.Next+1)
		})
	}
}

func TestOpenWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		r := rigOn(t, d, 10)
		st := r.State()
		r.add(4)
		r.opts.Late = true
		expect.NoError(t, r.SyncTo(r.State()), r.Close(), createStartMarker(d, "log", segmentKey{base: 4}))
		if d.Try(t, "", func() (err error) { r.Log, err = Open(r.opts, st); return err }) {
			expect.That(r.files("log", ""), len(readFileOf(t, d, "log/"+logName(8)))).Is(t, "[4.index 4.log 4.start 8.log]", 200)
			r.crash(st)
			r.holds(4, 10)
		}
	})
}

func TestReadsWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		r := rigOn(t, d, 10)
		expect.NoError(t, d.RemoveAll("log/"+indexName(4)))
		corrupt := 0
		if !d.Try(t, "index$", func() error {
			at, _, found, err := r.OffsetForTimestamp(105)
			expect.That(found, at == 5).Is(t, err == nil, err == nil)
			at, _, found, maxErr := r.MaxTimestamp()
			expect.That(found, at == 9).Is(t, maxErr == nil, maxErr == nil)
			data, readErr := r.Read(3, 1000, true, 10)
			expect.That(len(flat(data)) == 100).Is(t, readErr == nil)
			return errors.Join(err, maxErr, readErr, r.Pin().Prove(0), errOf(r.Pin().Values(t.Context(), ValuesRequest{To: 4}, 0)))
		}) {
			corrupt = 1
		}
		r.holds(0, 10)
		d.Count("")
		r.holds(0, 10)
		expect.That(d.Count("^open"), r.corrupt.Load(), r.fatal.Load()).Is(t, 0, corrupt, 0)
	})
}

func TestCompactWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		r, q := rigOn(t, d, 10), CompactRequest{Seq: 1, UpTo: 8, SegmentBytes: 800}
		if !d.Try(t, "index$|^open .*-", func() error { return errOf(r.Compact(t.Context(), q)) }) {
			expect.That(r.files("log", ".log"), r.Compacted(), r.fatal.Load() == 1).Is(t, "[0 4 8]", Compacted{}, r.alive() != nil)
			r.crash(r.State())
			r.holds(0, 10)
			compactNow(t, r.Log, q)
		}
		r.crash(r.State())
		r.holds(2, 10)
	})
	for _, op := range []string{"^create", "^write", "^sync ", "^syncdir"} {
		for cause, fatal := range map[error]int{syscall.ENOSPC: 0, syscall.EIO: 1} {
			r := newRig(t, 10)
			r.disk.Break(op, cause)
			expect.That(errOf(r.Compact(t.Context(), CompactRequest{Seq: 1, UpTo: 8})), r.fatal.Load()).Is(t, cause, fatal)
		}
	}
}

func TestGraftWithFailures(t *testing.T) {
	peer := newRig(t, 10)
	compactNow(t, peer.Log, CompactRequest{Seq: 1, UpTo: 8})
	pin := peer.Pin()
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		r := rigOn(t, d, 10)
		expect.That(r.Graft(t.Context(), 99, pin.State(), pin.ReadAt), d.Count("")).Is(t, nil, 0)
		if d.Try(t, "", func() error { return r.Graft(t.Context(), 0, pin.State(), pin.ReadAt) }) {
			st := r.State()
			expect.That(slices.EqualFunc(st.Segments, pin.st.Segments, SegmentInfo.Same), r.RemoveObsolete(st), r.files("log", ".log")).Is(t, true, nil, "[2-2 4-3 8]")
			r.crash(st)
			r.holds(2, 10)
		} else if r.holds(0, 10); r.fatal.Load() == 0 {
			expect.That(r.files("log", ".log")).Is(t, "[0 4 8]")
		}
	})
}

func TestRepairWithFailures(t *testing.T) {
	pin := newRig(t, 6).Pin()
	for _, base := range []int64{0, 4} {
		testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
			r := rigOn(t, d, 6)
			r.edit(logName(base), setByte(80, 9))
			corrupt := readFileOf(t, d, "log/"+logName(base))
			wantDamage(t, errOf(r.Read(base, 1, true, 6)))
			if !d.Try(t, "^(read|stat) log", func() error { return errOf(r.Mend(base, "aside", pin.ReadAt)) }) {
				return
			}
			r.holds(0, 6)
			image := d.Mem.Image(nil)
			sameFiles(t, image, "log", pin)
			expect.That(readFileOf(t, image, "aside/"+logName(base)), len(r.files("aside", ""))).Is(t, corrupt, 1)
			expect.That(r.Mend(99, "aside", nil)).Is(t, false, nil)
			r.edit(logName(base), setByte(80, 9))
			expect.That(errOf(r.Read(base, 1, true, 6)), r.corrupt.Load()).Is(t, expect.Error, 2)
		})
	}
}

func TestPlaceholderWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		r := rigOn(t, d, 6)
		st := r.State()
		if !d.Try(t, "", func() error { return StandIn(d, "log", "aside", st.Segments[1]) }) {
			return
		}
		r.opts.StandIn = new(int64(0))
		wantDamage(t, errOf(Open(r.opts, st)))
		*r.opts.StandIn = 4
		r.crash(st)
		wantDamage(t, errOf(r.Read(4, 1000, true, 6)))
		expect.NoError(t, r.Pin().StageEnd(newRig(t, 7).State(), cutOff(nil, 0), StageBytes))
		r.add(3)
		expect.That(r.SyncTo(r.State()), readFileOf(t, d, "log/"+logName(4))).Is(t, nil, append(make([]byte, 200), rigBytes(t, 6, 8)...))
	})
}

func TestRemovalWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		r := rigOn(t, d, 14)
		st := r.State()
		r.holds(0, 14)
		r.SetStart(4)
		if !d.Try(t, "", func() error { return errors.Join(r.RemoveExpired(0, 11), r.RemoveObsolete(r.State())) }) {
			return
		}
		expect.That(r.files("log", ".log"), r.files("log", ".start"), r.Segments(), r.Obsolete(), d.OpenFiles()).Is(t, "[8 12]", "[]", 2, 0, 2)
		expect.That(r.SyncTo(st)).Is(t, expect.Error)
		r.holds(11, 14)
	})
}

func TestStageWithFailures(t *testing.T) {
	pin := newRig(t, 10).Pin()
	st := pin.State()
	for _, earlier := range []int{0, 300, 1000} { // bytes of an earlier transfer
		testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
			r := rigOn(t, d, 6)
			if earlier > 0 {
				_ = r.w.Stage(d, "staged", st, r.Pin(), cutOff(pin, earlier), nil, StageBytes)
			}
			var progress []int64
			stage := func() error {
				progress = nil
				return r.w.Stage(d, "staged", st, r.Pin(), pin.ReadAt, func(done, total int64) { progress = append(progress, done*100/total) }, StageBytes)
			}
			if !d.Try(t, "^free|^stat staged$", stage) {
				expect.NoError(t, stage())
			}
			expect.That(slices.IsSorted(progress), slices.Max(progress), r.files("staged", ".log")).Is(t, true, 100, "[4 8]")
			expect.That(StagedNext(d, "staged")).Is(t, 10, true, nil)
			r.restart()
			expect.NoError(t, r.Close(), Adopt(d, "log", "staged", st))
			sameFiles(t, d.Mem.Image(nil), "log", pin)
		})
	}
}

func TestAdoptWithFailures(t *testing.T) {
	pin := newRig(t, 6).Pin()
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		r := rigOn(t, d, 10)
		expect.NoError(t, r.w.Stage(d, "staged", pin.st, r.Pin(), pin.ReadAt, nil, StageBytes), r.Close())
		if d.Try(t, "", func() error {
			_, ok, err := StagedNext(d, "staged")
			expect.That(ok).Is(t, err == nil)
			return errors.Join(err, Staged(d, "log", "staged", pin.st), Adopt(d, "log", "staged", pin.st))
		}) {
			expect.That(r.files("log", ""), Staged(d, "log", "staged", pin.st)).Is(t, "[0.log 4.log]", ErrNotStaged)
			expect.That(StagedNext(d, "staged")).Is(t, 0, false, nil)
		}
	})
}

func TestStageEndWithFailures(t *testing.T) {
	leader := newRig(t, 7).Pin()
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		r := rigOn(t, d, 5)
		pin := r.Pin()
		if !d.Try(t, "^open|^free", func() error { return pin.StageEnd(leader.st, leader.ReadAt, StageBytes) }) {
			syncs := d.Count("^sync")
			expect.That(pin.Covers(leader.st), r.fatal.Load()).Is(t, false, syncs)
		} else if pin.Covers(leader.st) {
			sameFiles(t, d.Mem.Image(nil), "log", leader)
			r.add(2)
			expect.That(pin.Covers(leader.st)).Is(t, true)
			r.add(1)
			expect.That(pin.Covers(leader.st)).Is(t, false)
		}
	})
}

func TestCloneWithFailures(t *testing.T) {
	for _, c := range []struct {
		links, sealed bool
		copies        int
	}{{true, false, 1}, {true, true, 0}, {false, false, 3}} {
		testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
			r, fsys := rigOn(t, d, 14), vfs.FS(d)
			if !c.links {
				fsys = struct{ vfs.FS }{d}
			}
			st := r.State()
			st.Sealed = c.sealed
			expect.NoError(t, r.RemoveExpired(0, 4))
			if d.Try(t, "", func() error { return Clone(fsys, "log", "clone", st) }) {
				expect.That(d.Count("^write clone"), len(r.files("clone", ".index")) > 0, d.SyncDir("clone"), d.SyncDir(".")).Is(t, c.copies, c.links, nil, nil)
				r.opts.Dir = "clone"
				r.crash(st)
				r.holds(4, 14)
			}
		})
	}
}

func TestInspectWithFailures(t *testing.T) {
	ignore := SegmentVisitor{func(int64, record.Batch) error { return nil }, func(*DamageError) error { return nil }}
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		rigOn(t, d, 9).edit(logName(4), setByte(100+posEpoch, 9))
		d.Try(t, "", func() error {
			return errors.Join(errOf(InspectSegment(d, "log/"+logName(0), ignore)), errOf(InspectSegment(d, "log/"+logName(4), ignore)))
		})
	})
}

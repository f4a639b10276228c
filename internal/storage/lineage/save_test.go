package lineage

import (
	"log/slog"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
)

func openAs(t *testing.T, fsys vfs.FS, cluster, incarnation string) *Tracker {
	tracker, err := Open(Options{FS: fsys, Dir: ".", Identity: identity.Identity{ClusterID: cluster, Incarnation: incarnation}, Logger: slog.New(slog.DiscardHandler)})
	expect.NoError(t, err)
	return tracker
}

func TestOnlyChangesAreSaved(t *testing.T) {
	d := testdisk.New()
	tracker := openAs(t, d, "c", "i")
	saves := func(err error) int { expect.NoError(t, err, tracker.Save()); return d.Count("^rename") }
	expect.That(saves(nil), tracker.Greet(2)).Is(t, 0, Greeting{})
	expect.That(tracker.Rollback()).Is(t, 0, 0)
	for _, c := range []Claim{{"a", Mark{1, 1, 8}}, {"a", Mark{1, 1, 9}}, {"a", Mark{1, 2, 7}}, {"a", Mark{2, 2, 6}}, {"b", Mark{2, 2, 5}}} {
		expect.That(saves(tracker.Heard(2, c)), saves(tracker.Heard(2, c)), tracker.Greet(2).Claims[0]).Is(t, 1, 0, c)
	}
	expect.That(tracker.Mark()).Is(t, Mark{}, false)
	for _, want := range []int{1, 0} {
		tracker.Announce()
		expect.That(saves(nil)).Is(t, want)
	}
	rebuilt := openAs(t, d, "c", "j")
	expect.That(len(rebuilt.Greet(2).Claims), rebuilt.history.Era == tracker.history.Era, openAs(t, d, "other", "i").Greet(2).Claims).Is(t, 2, false, "[]")

	before := claim(t, tracker)
	expect.NoError(t, vfs.WriteFileAtomic(d.Mem, fileName, []byte("corrupt")))
	tracker = openAs(t, d, "c", "i")
	expect.That(saves(nil), lost(tracker, before), lost(rebuilt, before)).Is(t, 1, true, false)
	tracker.RollBack(before[0].Mark)
	d.Break("^write", syscall.ENOSPC)
	expect.That(tracker.Save()).Is(t, syscall.ENOSPC)
	d.Break("", nil)
	expect.That(saves(nil), lost(openAs(t, d, "c", "i"), before)).Is(t, 1, false)
}

func TestFailedSaveStillCountsTheWrite(t *testing.T) {
	d := testdisk.New()
	tracker := openAs(t, d, "c", "i")
	tracker.Announce()
	expect.NoError(t, tracker.Save())
	old := d.Mem.Image(nil)
	tracker.Wrote()
	d.Break("^write", syscall.ENOSPC)
	expect.That(tracker.Save()).Is(t, syscall.ENOSPC)
	d.Break("", nil)
	expect.That(tracker.Save(), lost(openAs(t, old, "c", "i"), claim(t, tracker))).Is(t, nil, true)
}

func TestUnlistedRuns(t *testing.T) {
	h := history{Era: 1, Runs: []run{{ID: 5<<32 | 1}}}
	expect.That(h.covers(Mark{1, 4 << 32, 9}, 9), h.covers(Mark{1, 4 << 32, 10}, 9), h.covers(Mark{1, 5 << 32, 9}, 9)).Is(t, true, false, false)
}

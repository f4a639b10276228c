package lineage

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// disk is a data directory with the position of its log.
type disk struct {
	fs       *vfs.Mem
	position uint64
}

func newDisk(t testing.TB) *disk {
	d := &disk{fs: vfs.NewMem()}
	if err := errors.Join(d.fs.MkdirAll("/d"), d.fs.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return d
}

func (d *disk) copy() *disk { return &disk{d.fs.Image(rand.New(rand.NewPCG(1, 1))), d.position} }

func (d *disk) start(t testing.TB) *Tracker {
	t.Helper()
	tracker, err := Open(Options{
		FS: d.fs, Dir: "/d", Identity: identity.Identity{ClusterID: "c", NodeID: 1, Incarnation: "i"},
		Logger: slog.New(slog.DiscardHandler), Position: func() uint64 { return d.position },
	})
	if err != nil {
		t.Fatal(err)
	}
	tracker.Announce()
	if err := tracker.Save(); err != nil {
		t.Fatal(err)
	}
	return tracker
}

func claim(t *testing.T, tracker *Tracker) []Claim {
	t.Helper()
	m, ok := tracker.Mark()
	if !ok {
		t.Fatal("no mark is announced")
	}
	return []Claim{{"i", m}}
}

func lost(tracker *Tracker, claims []Claim) bool {
	_, is := tracker.Lost(claims)
	return is
}

func TestRestartsCoverEarlierClaims(t *testing.T) {
	d := newDisk(t)
	var claims []Claim
	for range 2 * maxHistory {
		tracker := d.start(t)
		if lost(tracker, claims) {
			t.Fatalf("a rollback is found after %d restarts", len(claims))
		}
		d.position += 10
		claims = append(claims, claim(t, tracker)...)
	}
}

func TestCopiesAreFound(t *testing.T) {
	d := newDisk(t)
	tracker := d.start(t)
	running := d.copy()
	d.position = 10
	sameRun := claim(t, tracker)
	stopped := d.copy()
	laterRun := claim(t, d.start(t))

	reverted := running.start(t)
	running.position = 1000 // it writes its way past the claim before it hears of it
	if !lost(reverted, sameRun) {
		t.Error("a copy of a running node is not found")
	}
	if reverted := stopped.start(t); lost(reverted, sameRun) || !lost(reverted, laterRun) {
		t.Error("a copy of a stopped node is judged wrongly")
	}
	if lost(reverted, []Claim{{"another directory", sameRun[0].Mark}}) {
		t.Error("a claim about another directory counts")
	}

	reverted.RollBack(sameRun[0].Mark)
	if _, ok := reverted.Mark(); ok {
		t.Error("the new era is announced before it is durable")
	}
	if err := reverted.Save(); err != nil {
		t.Fatal(err)
	}
	afterwards := claim(t, reverted)
	restarted := running.start(t)
	if id, _ := restarted.Rollback(); id == 0 || lost(restarted, sameRun) || lost(restarted, laterRun) || lost(restarted, afterwards) {
		t.Errorf("after a restart rollback %d is forgotten, or found again", id)
	}
	if !lost(stopped.start(t), afterwards) {
		t.Error("a second rollback to an old copy is not found")
	}
}

func TestWitnessKeepsTheNewestMark(t *testing.T) {
	d := newDisk(t)
	witness := d.start(t)
	witness.Met(2, 7)
	newest := Claim{"x", Mark{Era: 1, Run: 7, Position: 20}}
	if err := errors.Join(witness.Heard(2, newest), witness.Heard(2, Claim{"x", Mark{Era: 1, Run: 7, Position: 10}}), witness.Save()); err != nil {
		t.Fatal(err)
	}
	if err := witness.Heard(2, Claim{"x", Mark{Era: 1, Run: 6, Position: 30}}); !errors.Is(err, ErrSuperseded) {
		t.Errorf("a mark of a replaced process: %v", err)
	}
	if got := d.start(t).Greet(2).Claims; len(got) != 1 || got[0] != newest {
		t.Errorf("after a restart the witness claims %+v", got)
	}
}

// FuzzFile: whatever the file holds, a node starts and covers its own marks.
func FuzzFile(f *testing.F) {
	f.Add([]byte(`{"cluster_id":"c","node_id":1,"incarnation":"i","history":{"era":3,"runs":[{"id":4294967297,"start":5}]},"claims":{"2":[{"run":1}]}}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		d := newDisk(t)
		if err := vfs.WriteSealed(d.fs, "/d/"+fileName, content); err != nil {
			return // no JSON object
		}
		tracker := d.start(t)
		if tracker.Greet(2); lost(tracker, claim(t, tracker)) {
			t.Fatal("the node's own mark is not covered")
		}
	})
}

// A store without a position of its own counts its writes in the tracker's file.
func TestCountedPosition(t *testing.T) {
	open := func(d *disk) *Tracker {
		tracker, err := Open(Options{FS: d.fs, Dir: "/d", Identity: identity.Identity{Incarnation: "i"}})
		if err != nil {
			t.Fatal(err)
		}
		return tracker
	}
	d := newDisk(t)
	tracker := open(d)
	save := func(writes bool) {
		t.Helper()
		before := d.fs.Ops()
		if err := tracker.Save(); err != nil || (d.fs.Ops() > before) != writes {
			t.Fatalf("%d disk operations: %v", d.fs.Ops()-before, err)
		}
	}
	save(false) // the cluster does not use marks yet
	tracker.Announce()
	save(true)
	tracker.Announce()
	save(false)
	old := d.copy()
	tracker.Wrote()
	save(true)
	if seen := claim(t, tracker); !lost(open(old), seen) || lost(open(d), seen) {
		t.Errorf("only the older copy should lack %+v", seen)
	}
}

func TestFirstNewReplicaIsSetOncePerRollback(t *testing.T) {
	tracker := newDisk(t).start(t)
	tracker.RollBack(claim(t, tracker)[0].Mark)
	id, _ := tracker.Rollback()
	tracker.SetFirstNew(id+1, 5)
	tracker.SetFirstNew(id, 6)
	tracker.SetFirstNew(id, 7)
	if _, first := tracker.Rollback(); first != 6 {
		t.Errorf("the first new replica is %d, want 6", first)
	}
}

package partition

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Tombstones stay for delete.retention.ms after the last replica has compacted, however
// late that is.
func TestGraceBeginsWithTheLastReplica(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	const retention = 100
	cutoff := func(now int64) int64 {
		applyTo(t, command{kind: kindGracedCompact, time: now, arg: [2]int64{0, retention}}, nil, p)
		return p.state.compactions.list[len(p.state.compactions.list)-1].Cutoff
	}
	applyTo(t, command{kind: kindEpochStart, arg: [2]int64{400}}, nil, p)
	cutoff(1000) // its tombstones get the horizon 1100
	if got := cutoff(5000); got >= 1100 {
		t.Errorf("before the replicas have compacted, tombstones up to %d go", got)
	}
	applyTo(t, command{kind: kindCompacted, time: 6000, arg: [2]int64{1, retention}}, nil, p)
	if got := cutoff(6099); got >= 1100 {
		t.Errorf("within the grace period tombstones up to %d go", got)
	}
	if got := cutoff(6100); got < 1100 || got >= 5100 {
		t.Errorf("after the first grace period tombstones up to %d go", got)
	}

	s, err := solo(p).Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	stored, err := json.Marshal(s.(*snapshot).manifest.(*Manifest))
	if err != nil {
		t.Fatal(err)
	}
	if m, err := DecodeManifest(stored); err != nil || m.Version != 4 || !reflect.DeepEqual(graces(m.Graces), p.state.graces) {
		t.Errorf("%s, %v", stored, err)
	}
}

func TestGracesAreBounded(t *testing.T) {
	var gs graces
	for seq := int64(1); seq <= 3*maxGraces; seq++ {
		gs = gs.with(Compaction{Seq: seq, Time: seq, Horizon: 1000 + seq})
	}
	gs = gs.confirmed(3*maxGraces-1, 2000)
	if seq, ok := gs.unconfirmed(); len(gs) != maxGraces || !ok || seq != 3*maxGraces || gs.cutoff(9000) >= 1000+3*maxGraces {
		t.Errorf("%d graces, cutoff %d", len(gs), gs.cutoff(9000))
	}
	if gs = gs.confirmed(3*maxGraces, 3000); gs.cutoff(9000) != 9000 {
		t.Errorf("cutoff %d after all grace periods", gs.cutoff(9000))
	}
}

package nodehealth

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestSpaceThreshold(t *testing.T) {
	var s space
	for i, step := range []struct {
		free          uint64
		changed, full bool
	}{
		{2000, false, false}, {1000, false, false}, {999, true, true}, {0, false, true},
		{1000, false, true}, {1249, false, true}, {1250, true, false}, {1001, false, false}, {1 << 63, false, false},
	} {
		if changed := s.check(step.free, 1000); changed != step.changed || s.full.Load() != step.full {
			t.Errorf("step %d, %d free: changed %v, full %v; want %+v", i, step.free, changed, s.full.Load(), step)
		}
	}
	var unlimited space
	if unlimited.check(0, -1) {
		t.Error("a negative threshold counts")
	}
}

// TestRoom: what a node says that new replicas may take on its disk. 0 would mean
// that it does not know.
func TestRoom(t *testing.T) {
	for _, c := range []struct {
		free        uint64
		least, want int64
	}{{0, 1000, 0}, {900, 1000, 1}, {1000, 1000, 1}, {1050, 1000, 50}, {124_500, 1000, 120_000}, {5000, -1, 5000}} {
		var s space
		s.check(c.free, c.least)
		if got := s.room(c.least); got != c.want {
			t.Errorf("%d free, %d to stay free: room %d, want %d", c.free, c.least, got, c.want)
		}
	}
}

func TestOnFullNodes(t *testing.T) {
	replicas := []cluster.Replica{{Node: 1}, {Node: 2}, {Node: 3}, {Node: 4}, {Node: 5}}
	for n, want := range []struct{ some, half bool }{{false, false}, {false, false}, {true, true}, {true, false}, {true, true}, {true, false}} {
		if some, half := onFullNodes(replicas[:n], []int32{2, 4}); some != want.some || half != want.half {
			t.Errorf("%d replicas: some %t, half %t, want %+v", n, some, half, want)
		}
	}
}

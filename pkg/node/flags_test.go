package node

import (
	"maps"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestLongestRetention(t *testing.T) {
	f := func(own time.Duration, theirs string, running, holds bool, want time.Duration) {
		t.Helper()
		var peer cluster.Node
		if theirs != "" {
			peer.Flags = map[string]string{"flag": theirs}
		}
		got := longest("flag", own, []cluster.Node{peer}, func(int32) bool { return running }, func(int32) bool { return holds })
		if got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(time.Hour, "1m", true, true, time.Hour)
	f(time.Hour, "2d", true, false, 48*time.Hour)
	f(time.Hour, "0", true, true, -1)
	f(-1, "2d", true, true, -1)
	f(time.Hour, "0", false, true, -1)
	f(time.Hour, "0", false, false, time.Hour)
	f(time.Hour, "", true, true, -1) // unknown
	f(time.Hour, "", false, true, time.Hour)
}

func TestUnequalMachinesPublishEqualFlags(t *testing.T) {
	small, large := Config{MemoryLimit: 128 << 20}, Config{MemoryLimit: 64 << 30}
	small.setDefaults()
	large.setDefaults()
	if a, b := small.clusterFlags(), large.clusterFlags(); !maps.Equal(a, b) {
		t.Errorf("%v differs from %v", a, b)
	}
}

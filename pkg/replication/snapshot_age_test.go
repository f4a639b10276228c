package replication

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestSlowGroupReleasesOldEntriesThatNoFollowerNeeds(t *testing.T) {
	for _, c := range []struct {
		missed     int
		down, kept bool
	}{{0, false, false}, {10, true, true}, {90, false, true}, {90, true, false}} {
		stepped(t, 3, func(t *testing.T, h *hosts) {
			g := h.lead()
			// Without the background loops, nothing brings up a follower that has fallen behind in a burst.
			replicate := func(values ...string) {
				for _, v := range values {
					h.propose(v)
					pass(time.Millisecond)
					g.trans.Hurry()
					pass(moment)
				}
			}
			replicate(numbers(0, 100-c.missed)...)
			if c.down {
				h.stop(3)
			} else if c.missed > 0 {
				must(t, h.group[3].Close())
			}
			h.propose(numbers(100-c.missed, 100)...)
			old, busy := g.raft.LastIndex(), g.host.wal.Group(99)
			for i := range uint64(70) { // crowds the log
				must(t, busy.StoreLog(&raft.Log{Index: i + 1, Data: make([]byte, 200<<10)}))
			}
			replicate("b", "c")
			equal(t, len(g.host.dueSnapshots()) == 0, c.kept)
			must(t, g.Snapshot())
			first, err := g.store.FirstIndex()
			must(t, err)
			equal(t, first, map[bool]uint64{false: old + 1, true: 1}[c.kept])
			equal(t, len(g.host.dueSnapshots()), 0)
		})
	}
}

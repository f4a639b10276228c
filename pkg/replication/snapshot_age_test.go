package replication

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestSlowGroupReleasesOldEntriesThatNoFollowerNeeds(t *testing.T) {
	for _, followerDown := range []bool{false, true} {
		stepped(t, 3, func(t *testing.T, h *hosts) {
			g := h.lead()
			if followerDown {
				h.stop(3)
			}
			h.propose(numbers(0, 100)...)
			old, busy := g.raft.LastIndex(), g.host.wal.Group(99)
			for i := range uint64(70) { // crowds the log
				must(t, busy.StoreLog(&raft.Log{Index: i + 1, Data: make([]byte, 200<<10)}))
			}
			h.propose("b", "c")
			pass(moment)
			equal(t, len(g.host.dueSnapshots()) == 0, followerDown)
			must(t, g.Snapshot())
			first, err := g.store.FirstIndex()
			must(t, err)
			equal(t, first, map[bool]uint64{false: old + 1, true: 1}[followerDown])
			equal(t, len(g.host.dueSnapshots()), 0)
		})
	}
}

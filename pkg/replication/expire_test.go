package replication

import (
	"testing"
	"time"
)

const testMaxAge = 16 * time.Second

// limitAge restarts the hosts with testMaxAge.
func (h *hosts) limitAge() {
	tune := h.tune
	h.tune = func(c *Config) { tune(c); c.WALMaxAge = testMaxAge }
	for id := range int32(len(h.up)) {
		h.stop(id + 1)
		h.start(id + 1)
	}
	pass(time.Second)
}

func TestGroupWorksAfterItsLogHasExpired(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		h.limitAge()
		leader := h.lead()
		h.stop(3)
		h.propose("b")
		pass(testMaxAge)
		for _, g := range h.group {
			equal(t, tuple(g.store.FirstIndex()), tuple(0, nil))
		}
		equal(t, leader.termOf(leader.LastIndex()), 2)
		written := h.up[1].WrittenBytes()
		pass(3 * testMaxAge)
		equal(t, h.up[1].WrittenBytes(), written)

		h.stop(2)
		for id := int32(2); id <= 3; id++ {
			h.start(id)
			h.open(id, 1, 2, 3)
		}
		h.wantAll([]string{"a", "b"})
		h.stop(1)
		h.propose("c")
		h.wantAll([]string{"a", "b", "c"})
	})
}

func TestEntriesWithoutASnapshotDoNotExpire(t *testing.T) {
	running(t, 2, func(t *testing.T, h *hosts) {
		h.limitAge()
		h.lead()
		h.stop(1)
		h.stop(2)
		h.start(1)
		pass(2 * testMaxAge)
		equal(t, h.up[1].WALOverdue().Closed, []int{10})
		h.open(1, 1, 2)
		pass(testMaxAge)
		equal(t, h.up[1].WALOverdue().Waiting, []int{10})
		h.start(2)
		h.open(2, 1, 2)
		h.wantAll([]string{"a"})
		pass(testMaxAge / 4)
		equal(t, h.up[1].WALOverdue(), WALOverdue{})
	})
}

func TestExpirySpreadsSnapshotsAndSkipsIdleGroups(t *testing.T) {
	running(t, 1, func(t *testing.T, h *hosts) {
		h.limitAge()
		for replica := uint64(10); replica < 16; replica++ {
			g, err := h.up[1].OpenGroup(GroupConfig{Replica: replica, Initial: []uint64{replica}, StateMachine: new(list), Weight: func() int { return 100 }})
			must(t, err)
			if replica < 14 {
				eventually(t, "a commit", func() bool { return g.Propose([]byte("a"), nil).Error() == nil })
			}
		}
		taken := 0
		for range 2 * expirySteps {
			pass(testMaxAge / expirySteps)
			before := taken
			taken = 0
			for _, g := range h.up[1].Groups() {
				taken += int(min(g.end.get().index, 1))
			}
			if taken > before+1 {
				t.Fatalf("%d heavy groups took a snapshot in one step", taken-before)
			}
		}
		equal(t, taken, 4)
	})
}

package replication

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// heldList applies the command "held" only when the test lets it.
type heldList struct {
	*list
	gate chan struct{}
}

func (l heldList) ApplyBatch(entries []*raft.Log) []any {
	if string(entries[len(entries)-1].Data) == "held" {
		<-l.gate
	}
	return l.list.ApplyBatch(entries)
}

func TestFollowersApplyNothingBeforeTheirLeader(t *testing.T) {
	for name, tell := range map[string]func(*hosts){
		"at a scan":         func(*hosts) {},
		"with a next entry": func(h *hosts) { h.group[1].Propose([]byte("next"), nil) },
		"for a reader":      func(h *hosts) { h.group[2].FollowCommits() },
	} {
		t.Run(name, func(t *testing.T) {
			running(t, 3, func(t *testing.T, h *hosts) {
				gate := make(chan struct{})
				g := h.lead(func(c *GroupConfig) {
					if c.Replica == 10 {
						c.StateMachine = heldList{c.StateMachine.(*list), gate}
					}
				})
				held := g.Propose([]byte("held"), nil)
				pass(moment)
				tell(h)
				pass(time.Second)
				equal(t, g.raft.CommitIndex(), g.LastIndex())
				early := len(h.lists[2].snapshot())
				close(gate)
				equal(t, early <= 1, true)
				must(t, held.Error())
				pass(time.Second)
				equal(t, h.lists[2].snapshot(), h.lists[1].snapshot())
			})
		})
	}
}

func TestFollowerThatWouldBlockRefusesTheLeadership(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		gate := make(chan struct{})
		defer close(gate)
		var full atomic.Bool
		full.Store(true)
		g := h.lead(func(c *GroupConfig) {
			if c.Replica == 10 {
				c.StateMachine = heldList{c.StateMachine.(*list), gate}
			}
			c.WouldBlock = func(bytes int64) bool { return bytes == 4 && full.Load() }
		})
		h.group[2].unapplied.bytes, h.group[3].unapplied.bytes = 4, 4
		equal(t, h.group[2].yields(), false)                                                                   // elections go by the logs
		equal(t, (&Group{cfg: GroupConfig{WouldBlock: func(int64) bool { return true }}}).wouldBlock(), false) // nothing to apply
		before := g.Status()
		g.Propose([]byte("held"), nil)
		pass(4 * minStall)
		equal(t, g.Status(), before)
		full.Store(false)
		pass(8 * minStall)
		equal(t, g.Status().Leading, false)
	})
}

func TestEntriesThatAreNeverAppliedAreTellable(t *testing.T) {
	g := new(Group)
	g.applied.Store(5)
	g.noteCommands([]*raft.Log{{Index: 5, Type: raft.LogCommand}, {Index: 6, Type: raft.LogBarrier}})
	equal(t, g.tellable(6), 6)
	g.noteCommands([]*raft.Log{{Index: 7, Type: raft.LogCommand}, {Index: 8, Type: raft.LogCommand}})
	equal(t, g.tellable(7), 5)
	g.noteCommands([]*raft.Log{{Index: 7, Type: raft.LogNoop}})
	equal(t, g.tellable(7), 7)
	g.ahead.log = undurableFrom{index: 7}
	equal(t, g.tellable(7), 6)
}

type undurableFrom struct {
	aheadLog
	index uint64
}

func (u undurableFrom) Undurable() uint64 { return u.index }

package replication

import (
	"testing"

	"github.com/hashicorp/raft"
)

// heldList applies a batch of commands only when the test lets it.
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

func TestAwaitAppliedWaitsOnlyForCommands(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		gate := make(chan struct{})
		g := h.lead(func(c *GroupConfig) {
			if c.Replica == 10 {
				c.StateMachine = heldList{c.StateMachine.(*list), gate}
			}
		})
		must(t, g.raft.Barrier(0).Error())
		must(t, g.AwaitApplied())
		g.Propose([]byte("held"), nil)
		pass(moment)
		equal(t, g.AwaitApplied() != nil, true)
		close(gate)
		must(t, g.AwaitApplied())
		equal(t, h.lists[1].snapshot()[1], "held")
	})
}

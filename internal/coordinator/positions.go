package coordinator

import (
	"context"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// Positions returns the committed offsets of this coordinator's groups, or nil if it does not serve
// them. ctx needs a deadline, because the coordinator may end before it responds.
func (c *Coordinator) Positions(ctx context.Context) []group.Position {
	return inspect(ctx, c, (*group.Machine).Positions)
}

// Readers is like Positions, for all that the groups read.
func (c *Coordinator) Readers(ctx context.Context) []group.Reader {
	return inspect(ctx, c, (*group.Machine).Readers)
}

func inspect[T any](ctx context.Context, c *Coordinator, f func(*group.Machine) T) (none T) {
	c.mu.Lock()
	state := c.state
	c.mu.Unlock()
	if state != serving {
		return none
	}
	reply := make(chan T, 1)
	select {
	case c.inspections <- func(m *group.Machine) { reply <- f(m) }:
		return <-reply
	case <-ctx.Done():
		return none
	}
}

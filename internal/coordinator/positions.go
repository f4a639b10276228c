package coordinator

import (
	"context"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// Positions returns the committed offsets of this coordinator's groups, or nil if it does not serve
// them. ctx needs a deadline, because the coordinator may end before it responds.
func (c *Coordinator) Positions(ctx context.Context) []group.Position {
	c.mu.Lock()
	state := c.state
	c.mu.Unlock()
	if state != serving {
		return nil
	}
	reply := make(chan []group.Position, 1)
	select {
	case c.positions <- reply:
		return <-reply
	case <-ctx.Done():
		return nil
	}
}

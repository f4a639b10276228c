package coordinator

import (
	"context"
	"time"
)

// createTimeout is how long the creation of __consumer_offsets may take.
const createTimeout = 30 * time.Second

// EnsureTopic makes __consumer_offsets in the background, unless that is under way.
// It is tried again as long as somebody asks for a coordinator.
func (g *Manager) EnsureTopic() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || g.creating {
		return
	}
	g.creating = true
	ctx, cancel := context.WithTimeout(context.Background(), createTimeout)
	g.uncreate = cancel
	g.wg.Go(func() {
		defer cancel()
		err := g.CreateTopic(ctx)
		g.mu.Lock()
		g.creating, g.failed = false, err
		g.mu.Unlock()
		g.Changes.Notify()
	})
}

// WhyUnavailable is the reason that there is no coordinator, for clients.
func (g *Manager) WhyUnavailable() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.failed != nil:
		return g.failed.Error()
	case g.creating:
		return OffsetsTopic + " is being created"
	}
	return "the group's partition of " + OffsetsTopic + " has no leader"
}

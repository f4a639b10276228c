package partition

import "context"

// hold keeps what is queued back while the leadership is handed over, and waits
// for the entries in flight. If another replica leads then, the queue is refused;
// if it does not, release lets it go on, in the same order.
func (g *group) hold(ctx context.Context) (release func()) {
	g.queueMu.Lock()
	g.holds++
	for g.flying > 0 && ctx.Err() == nil {
		if g.calm == nil {
			g.calm = make(chan struct{})
		}
		calm := g.calm
		g.queueMu.Unlock()
		select {
		case <-calm:
		case <-ctx.Done():
		}
		g.queueMu.Lock()
	}
	g.queueMu.Unlock()
	return func() {
		g.queueMu.Lock()
		g.holds--
		g.queueMu.Unlock()
		g.poke()
	}
}

// landed counts an entry out of flight. What has gathered meanwhile may go.
func (g *group) landed() {
	g.queueMu.Lock()
	defer g.queueMu.Unlock()
	if g.flying--; g.flying == 0 && g.calm != nil {
		close(g.calm)
		g.calm = nil
	}
	if g.batches > 0 {
		g.poke()
	}
}

// poke has the proposer look at the queues.
func (g *group) poke() { signal(g.ready) }

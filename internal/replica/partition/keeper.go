package partition

import (
	"cmp"
	"context"
	"time"
)

const (
	upkeepInterval = 5 * time.Second
	// keeperTurns: groups do their upkeep in so many turns, each turn's at the
	// same time. A thousand idle ones wake the process three times a second.
	keeperTurns = 16
)

// keep runs the leader's upkeep until ctx ends: new partitions, retention, compaction, the
// expiry of idle producers, and segments that are old or of a changed size. What it
// decides goes through the log, so that all replicas do the same.
func (g *group) keep(ctx context.Context) {
	every := cmp.Or(g.cfg.MaintenanceInterval, upkeepInterval)
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		var due [][]byte
		select {
		case <-ctx.Done():
			return
		case <-g.changed:
		case <-next.C:
			next.Reset(untilTurn(time.Now(), g.cfg.Replica, every))
			due = g.due(ctx)
		}
		for _, ext := range append(due, g.machine.changes()...) {
			if err := g.opened().Propose(nil, ext).Error(); err != nil {
				break // no longer the leader; its successor will see to it
			}
		}
	}
}

// due returns the entries that the partitions' upkeep asks for.
func (g *group) due(ctx context.Context) (entries [][]byte) {
	ctx, cancel := context.WithTimeout(ctx, askCompactedTimeout)
	defer cancel()
	var items []item
	for _, p := range g.machine.Partitions() {
		if p.left() {
			continue
		}
		for _, head := range p.upkeep() {
			items = append(items, item{p: p, head: head})
		}
		if head := p.compactor.confirmation(ctx); head != nil {
			items = append(items, item{p: p, head: head})
		}
	}
	for len(items) > 0 {
		n := 1
		if items[0].p.Shared() {
			n = min(len(items), maxEntryBytes/itemOverhead)
		}
		entries, items = append(entries, g.machine.encode(items[:n])), items[n:]
	}
	return entries
}

// untilTurn is how long it is until a replica's next turn.
func untilTurn(now time.Time, replica uint64, every time.Duration) time.Duration {
	turn := every / keeperTurns * time.Duration(replica%keeperTurns)
	return every - (time.Duration(now.UnixNano())-turn)%every
}

package partition

import (
	"context"
	"fmt"
	"time"
)

// InSyncLag is how long a replica may lag and still be in sync, like Kafka's replica.lag.time.max.ms.
const InSyncLag = 10 * time.Second

// copiesWanted returns how many replicas must have a batch, or 0 if a majority is enough.
func (g *group) copiesWanted(minInSync int) int {
	if minInSync < 3 { // a majority always satisfies 1 or 2
		return 0
	}
	voters, _ := g.opened().Members()
	if n := min(minInSync, len(voters)); n > len(voters)/2+1 {
		return n
	}
	return 0
}

func (g *group) checkInSync(copies int) error {
	// A new leader presumes that its followers are in sync until it knows their progress.
	if n := len(g.opened().InSync(InSyncLag, func(uint64) bool { return true })); n > 0 && n < copies {
		return fmt.Errorf("%w: %d of the %d that min.insync.replicas asks for", ErrTooFewInSync, n, copies)
	}
	return nil
}

// heldAnswer is the result of a committed batch that needs more copies.
type heldAnswer struct {
	to     pending
	result AppendResult
}

// answerLater responds to each write once min.insync.replicas replicas have the entry at index. The
// writes fail if too few replicas are in sync, or if ctx ends with the leader's term.
func (g *group) answerLater(ctx context.Context, index uint64, answers []heldAnswer) {
	for _, a := range answers {
		if err := g.awaitCopies(ctx, index, a.to.copies); err != nil {
			refuse([]pending{a.to}, err)
		} else {
			a.to.done(a.result)
		}
	}
}

// recheckInSync is how often awaitCopies checks that enough replicas are still in sync.
const recheckInSync = 250 * time.Millisecond

// awaitCopies waits until the given number of replicas have the committed entry at index.
func (g *group) awaitCopies(ctx context.Context, index uint64, copies int) error {
	for {
		wait, cancel := context.WithTimeout(ctx, recheckInSync)
		err := g.opened().AwaitReplicated(wait, index, copies)
		cancel()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || g.checkInSync(copies) != nil {
			return ErrTooFewCopies
		}
	}
}

// TooFewInSync reports whether this leader refuses acks=all because of min.insync.replicas.
func (p *Partition) TooFewInSync() bool {
	copies := p.group.copiesWanted(p.currentSettings().MinInSync)
	return copies > 0 && p.group.checkInSync(copies) != nil
}

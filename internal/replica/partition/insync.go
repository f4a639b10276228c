package partition

import (
	"context"
	"fmt"
	"time"
)

// InSyncLag is how long ago a replica may have had all that the leader has, to count as in
// sync. It is Kafka's replica.lag.time.max.ms.
const InSyncLag = 10 * time.Second

// copiesWanted returns how many replicas must have a batch, or 0 if a majority is enough.
func (g *group) copiesWanted(minInSync int) int {
	if minInSync < 3 { // two are a majority of three, or all
		return 0
	}
	voters, _ := g.opened().Members()
	if n := min(minInSync, len(voters)); n > len(voters)/2+1 {
		return n
	}
	return 0
}

func (g *group) checkInSync(copies int) error {
	// A new leader presumes that its followers are in sync until it knows.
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

// answerLater answers the batches of the entry at index. ctx ends with the leader's term.
func (g *group) answerLater(ctx context.Context, index uint64, answers []heldAnswer) {
	for _, a := range answers {
		if err := g.awaitCopies(ctx, index, a.to.copies); err != nil {
			refuse([]pending{a.to}, err)
		} else {
			a.to.done(a.result)
		}
	}
}

// recheckInSync is how often a wait for copies looks whether they can still come.
const recheckInSync = 250 * time.Millisecond

// awaitCopies returns when so many replicas have the committed entry at index.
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

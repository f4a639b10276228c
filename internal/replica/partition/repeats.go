package partition

import (
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
)

// slowCommit is the duration of a commit from which producers are likely to time out and
// send their batches again.
const slowCommit = time.Second

// answerRepeats acknowledges the batches that are already stored, and returns the others.
// On an overloaded disk, writing them again would leave no time for new ones.
func (a *appender) answerRepeats(items []pending) []pending {
	if !a.p.group.commitsSlowly.Load() || !a.p.applyMu.TryLock() {
		return items
	}
	var fresh []pending
	var repeats []heldAnswer
	for _, it := range items {
		if base, ok := a.storedAt(it.Batch); ok && it.copies == 0 && it.Term == 0 && it.command == nil {
			repeats = append(repeats, heldAnswer{it, AppendResult{BaseOffset: base, LogStart: a.p.state.tiers.Start}})
		} else {
			fresh = append(fresh, it)
		}
	}
	a.p.applyMu.Unlock()
	for _, r := range repeats {
		one := []pending{r.to}
		a.stamp(one)
		r.result.AppendTime = a.appendTimeOf(one[0], batchOutcome{base: r.result.BaseOffset, duplicate: true})
		r.to.done(r.result)
	}
	return fresh
}

// storedAt returns the offset of an idempotent producer's batch that has been applied. applyMu is held.
func (a *appender) storedAt(b record.Batch) (base int64, ok bool) {
	if len(b) == 0 || b.ProducerID() < 0 || a.p.broken != nil || a.p.log == nil {
		return 0, false
	}
	base, ok, _ = a.p.state.producers.Check(producers.BatchOf(b), producers.Anywhere)
	return base, ok
}

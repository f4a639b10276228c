package partition

import (
	"time"

	"github.com/raftsman/raftsman/internal/budget"
	"github.com/raftsman/raftsman/internal/record"
)

const (
	// producerBytes is the estimated memory of a producer or of its last transaction in one
	// partition, with its part of a snapshot.
	producerBytes = 256
	// fewProducers is how many producers a partition may have with budget.Routine.
	fewProducers = 64
	// tightProducerExpiry replaces producerExpiry while the budget is tight. It is three times the
	// longest that common clients retry a batch by default.
	tightProducerExpiry = 15 * time.Minute
)

// countProducersLocked has the budget follow the state. applyMu and mu are held.
func (p *Partition) countProducersLocked() {
	if p.closed {
		return
	}
	size := producerBytes * int64(p.state.producers.Len()+p.state.transactions.Len())
	if p.producersRestored {
		p.cfg.Producers.Load(size - p.producersSize)
	} else {
		p.cfg.Producers.Add(size - p.producersSize)
	}
	p.producersSize, p.producersRestored = size, false
}

// admitProducer refuses the batch of an unknown producer if the budget has no room for it. It takes
// applyMu only for a possible first batch while the budget is used up.
func (a *appender) admitProducer(b record.Batch) error {
	p := a.p
	if b.ProducerID() < 0 || p.cfg.Producers.Fits(producerBytes) {
		return nil
	}
	priority := budget.Creation
	if b.BaseSequence() != 0 {
		p.group.queue.mu.Lock()
		_, mayResume := a.refused[b.ProducerID()]
		p.group.queue.mu.Unlock()
		if !mayResume {
			return nil
		}
		priority = budget.Growth
	}
	p.applyMu.Lock()
	known, count := p.state.producers.Knows(b.ProducerID()), p.state.producers.Len()
	p.applyMu.Unlock()
	switch {
	case known:
		return nil
	case count < fewProducers:
		priority = budget.Routine
	case b.Transactional():
		priority = budget.Growth
	}
	return p.cfg.Producers.Admit(producerBytes, priority)
}

// producerLife is how long an idle producer is remembered. applyMu is held.
func (p *Partition) producerLife() time.Duration {
	if p.cfg.Producers.Tight() && p.state.producers.Len()+p.state.transactions.Len() >= fewProducers {
		return tightProducerExpiry
	}
	return producerExpiry
}

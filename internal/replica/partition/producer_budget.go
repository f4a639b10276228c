package partition

import (
	"cmp"
	"math"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/model/record"
)

const (
	// producerBytes is the estimated memory of a producer or of its last transaction in one
	// partition, with its part of a snapshot.
	producerBytes = 256
	// fewProducers is how many producers a partition may have with budget.Routine.
	fewProducers = 64
	// tightProducerExpiry is the least time that an idle producer is remembered while the budget is
	// tight. It is three times librdkafka's default delivery timeout.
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

// firstBatches counts, by producer, the unanswered batches that can make it known to the partition.
type firstBatches struct {
	mu   sync.Mutex
	byID map[int64]int
}

// track counts a batch until the returned replacement for done is called.
func (f *firstBatches) track(id int64, done func(AppendResult)) func(AppendResult) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byID == nil {
		f.byID = make(map[int64]int)
	}
	f.byID[id]++
	return func(r AppendResult) {
		f.mu.Lock()
		if f.byID[id]--; f.byID[id] == 0 {
			delete(f.byID, id)
		}
		if len(f.byID) == 0 {
			f.byID = nil // a map never shrinks
		}
		f.mu.Unlock()
		done(r)
	}
}

func (f *firstBatches) has(id int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.byID[id] > 0
}

// admitProducer refuses the batch of an unknown producer if the budget has no room for it. It takes
// applyMu only for a possible first batch while the budget is used up.
//
// A client may reuse the sequence numbers of a refused batch for other records, which would pass
// for duplicates if an earlier attempt were stored. So only a leader that has applied all earlier
// attempts refuses.
func (a *appender) admitProducer(b record.Batch, by budget.Creator) error {
	p, id := a.p, b.ProducerID()
	if id < 0 {
		return nil
	}
	if p.cfg.Producers.Fits(producerBytes) {
		if b.BaseSequence() == 0 && b.ProducerEpoch() == 0 { // a later epoch begins at 0 too, as with each transaction
			p.cfg.Producers.Count(by, producerBytes)
		}
		return nil
	}
	if b.BaseSequence() != 0 {
		p.group.queue.mu.Lock()
		_, mayResume := a.refused[id]
		p.group.queue.mu.Unlock()
		if !mayResume {
			return nil
		}
	}
	if a.firstBatches.has(id) {
		return nil
	}
	p.mu.Lock()
	leading := p.leading
	p.mu.Unlock()
	if !leading {
		return nil
	}
	p.applyMu.Lock()
	known, count := p.state.producers.Knows(id), p.state.producers.Len()
	forgotten := b.BaseSequence() != 0 && id <= p.state.producers.Expired()
	p.applyMu.Unlock()
	priority := budget.Creation
	switch {
	case known:
		return nil
	case count < fewProducers:
		priority = budget.Routine
	case forgotten, b.Transactional():
		priority = budget.Growth
	}
	return p.cfg.Producers.AdmitFor(by, producerBytes, priority)
}

// producerLife is how long an idle producer is remembered. An unknown setting may have its greatest value.
func (s Settings) producerLife() time.Duration {
	return cmp.Or(s.ProducerExpiry, math.MaxInt32*time.Millisecond)
}

// producerCutoff returns the time, in Unix ms, before which idle producers are to be forgotten. A
// forgotten producer's retry is stored twice, so a tight budget takes only the oldest eighth in one
// round of maintenance. applyMu is held.
func (p *Partition) producerCutoff(now time.Time, life time.Duration) int64 {
	all := p.state.producers
	usual := max(now.Add(-life).UnixMilli(), all.Cutoff(maxProducers))
	if !p.cfg.Producers.Tight() || max(all.Len(), p.state.transactions.Len()) < fewProducers {
		return usual
	}
	early := now.Add(-tightProducerExpiry).UnixMilli()
	if all.Len() >= fewProducers && all.Idle(early, p.state.transactions.IsOpen) {
		early = min(early, all.Cutoff(all.Len()*7/8))
	}
	return max(usual, early)
}

package partition

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrPolicy: the topic is compacted only, and keeps the last record of each key.
var ErrPolicy = errors.New("can not be deleted due to the configured policy")

// DeleteRecords raises the log start to offset, or to the high watermark for -1,
// and returns the log start once that is committed and applied here. The log
// start never goes back: an offset below it changes nothing. Errors:
// ErrNotLeader, ErrOutOfRange above the high watermark, ErrPolicy, ErrStorage.
func (p *Partition) DeleteRecords(offset int64) (logStart int64, err error) {
	p.mu.Lock()
	o, leading, s := p.offsets, p.leading, p.settings
	p.mu.Unlock()
	if offset == -1 {
		offset = o.HighWatermark
	}
	switch {
	case !leading:
		return -1, ErrNotLeader
	case s.CleanupCompact && !s.CleanupDelete:
		return -1, fmt.Errorf("records of partition %s-%d %w", p.cfg.Topic, p.cfg.Index, ErrPolicy)
	case offset < 0 || offset > o.HighWatermark:
		return -1, ErrOutOfRange
	case offset <= o.Start:
		return o.Start, nil
	}
	if err := p.commit(nil, kindLogStart, offset); err != nil {
		return -1, err
	}
	o, _ = p.Offsets()
	return o.Start, nil
}

// Producer is what the partition remembers of an idempotent producer.
type Producer struct {
	ID           int64
	Epoch        int16
	LastSequence int32
	LastTime     int64 // ms, of its last batch by the leader's clock
	// CoordinatorEpoch is that of its last marker, and OpenAt the first offset of its open
	// transaction. Either may be -1.
	CoordinatorEpoch int32
	OpenAt           int64
}

// Producers lists the idempotent producers by id. Errors: ErrNotLeader, ErrRefilling: that
// is how a backup learns of it.
func (p *Partition) Producers() ([]Producer, error) {
	if _, leading := p.Offsets(); !leading {
		return nil, ErrNotLeader
	}
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	if p.state.refill != 0 {
		return nil, ErrRefilling
	}
	all := make(map[int64]*Producer)
	of := func(id int64, epoch int16, time int64) *Producer {
		if all[id] == nil {
			all[id] = &Producer{ID: id, LastSequence: -1, CoordinatorEpoch: -1, OpenAt: -1}
		}
		one := all[id]
		if epoch > one.Epoch {
			one.Epoch, one.LastSequence = epoch, -1
		}
		one.LastTime = max(one.LastTime, time)
		return one
	}
	for b, time := range p.state.producers.Newest {
		of(b.ID, b.Epoch, time).LastSequence = b.Last
	}
	if transactions := p.state.transactions.Snapshot(); transactions != nil {
		for _, t := range transactions.Open {
			of(t.ProducerID, t.Epoch, t.Since).OpenAt = t.First
		}
		for _, t := range transactions.Finished {
			of(t.ProducerID, t.Epoch, t.Time).CoordinatorEpoch = t.CoordinatorEpoch
		}
	}
	list := make([]Producer, 0, len(all))
	for _, id := range slices.Sorted(maps.Keys(all)) {
		list = append(list, *all[id])
	}
	return list, nil
}

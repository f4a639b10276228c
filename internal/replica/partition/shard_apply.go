package partition

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// void is the outcome of an item whose slot has no partition, or a sealed one.
var void = &outcome{err: ErrNotLeader}

// ApplyBatch implements replication.StateMachine. Each partition is published once, at the end.
func (s *Shard) ApplyBatch(entries []*raft.Log) []any {
	s.applyMu.Lock()
	defer s.applyMu.Unlock()
	sample := loadSample{began: time.Now(), backlog: s.group.queue.hasBacklog()}
	responses := make([]any, len(entries))
	for i, l := range entries {
		if l.Type != raft.LogCommand {
			continue
		}
		sample.bytes += len(l.Data)
		if s.broken == nil {
			var err error
			if responses[i], err = s.apply(l); err != nil {
				s.broken = s.group.fail(l, err)
			} else {
				s.applied.Store(l.Index)
			}
		}
		if s.broken != nil {
			responses[i] = &outcome{err: s.broken}
		}
	}
	for _, p := range s.touched {
		if p.broken == nil {
			p.broken = s.broken // the partition may hold a part of the failed entry
		}
		p.publish()
		p.touched = false
		p.applyMu.Unlock()
	}
	clear(s.touched)
	s.touched = s.touched[:0]
	if s.reannounce {
		s.reannounce = false
		s.announceAll()
	}
	sample.ended = time.Now()
	sample.waits = s.cfg.Segments.Writer.Waits()
	s.load.add(sample)
	return responses
}

// touch locks a partition until the end of ApplyBatch.
func (s *Shard) touch(p *Partition) {
	if !p.touched {
		p.applyMu.Lock()
		p.touched, s.touched = true, append(s.touched, p)
	}
}

// apply applies one entry, and returns an outcome for each of its items.
func (s *Shard) apply(l *raft.Log) ([]*outcome, error) {
	e, err := decodeShardEntry(l.Extensions, s.items[:0])
	if err != nil {
		return nil, err
	}
	s.items = e.items
	switch e.kind {
	case shardItems:
		s.warm(e.time, len(l.Data))
		return s.applyItems(l, e.items)
	case shardEpochStart:
		s.epoch, s.reannounce = int32(l.Term), true
		for _, p := range s.Partitions() {
			if !p.Sealed() {
				s.touch(p)
				p.beginEpoch(s.epoch, e.time)
			}
		}
	case shardReached:
		s.mu.Lock()
		s.reached = laterOf(s.reached, e.reached)
		s.mu.Unlock()
	case shardAdd:
		return nil, s.add(e.additions, e.time)
	case shardSeal:
		s.load.restart(time.Now()) // or one overload would cause several splits
		s.reannounce = true
		return nil, s.seal(Seal{e.split, l.Index, l.Term}, e.time)
	}
	return nil, nil
}

func (s *Shard) applyItems(l *raft.Log, items []decodedItem) ([]*outcome, error) {
	outcomes, bySlot := make([]*outcome, len(items)), s.partitions.Load().bySlot
	rest := l.Data
	for i, it := range items {
		if it.bytes > len(rest) {
			return nil, errShardEntry
		}
		data := rest[:it.bytes:it.bytes]
		rest, outcomes[i] = rest[it.bytes:], void
		p := bySlot[it.slot]
		if p == nil || p.left() {
			continue
		}
		s.touch(p)
		p.heat.add(it.command.time, it.bytes)
		if out, err := p.apply(l, it.command, data); err == nil {
			outcomes[i] = out
		} else if !p.removed.Load() {
			return nil, fmt.Errorf("partition %s/%d: %w", p.cfg.Topic, p.cfg.Index, err)
		}
	}
	if len(rest) > 0 {
		return nil, errShardEntry
	}
	return outcomes, nil
}

// add creates empty partitions in the current epoch. It skips deleted topics, and slots that were ever used.
func (s *Shard) add(additions []Addition, now int64) error {
	var added []*Partition
	var deleted []uint32 // these may have files if the entry is replayed
	defer func() { s.change(added, nil) }()
	for _, a := range additions {
		s.mu.Lock()
		fresh := !s.used.has(a.Slot)
		if fresh {
			s.used = s.used.with(a.Slot)
		}
		s.mu.Unlock()
		if !fresh || s.skips(a.Identity) {
			continue
		}
		if s.cfg.Deleted(a.TopicID) {
			deleted = append(deleted, a.Slot)
			continue
		}
		p := s.newPartition(a.Identity, usableSegmentBytes(a.SegmentBytes))
		if err := p.ensureLog(); err != nil {
			return fmt.Errorf("partition %s/%d: %w", a.Topic, a.Index, err)
		}
		s.touch(p)
		p.beginEpoch(s.epoch, now)
		p.publish()
		added = append(added, p)
	}
	return s.erase(deleted)
}

package partition

import (
	"slices"
)

// Seals implements Machine.
func (s *Shard) Seals() []Seal { return s.sealsOf(s.partitions.Load()) }

func (s *Shard) sealsOf(all *partitionSet) []Seal {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.seals), func(seal Seal) bool {
		return !slices.ContainsFunc(seal.Partitions, func(m Identity) bool { return all.bySlot[m.Slot] != nil })
	})
}

// unsealedLocked reports whether sealing would change anything.
func (s *Shard) unsealedLocked(split Split) bool {
	bySlot := s.partitions.Load().bySlot
	return slices.ContainsFunc(split.Partitions, func(m Identity) bool {
		p := bySlot[m.Slot]
		return !s.used.has(m.Slot) || p != nil && p.Identity() == m && !p.Sealed()
	})
}

// seal applies a seal. A partition that was never added is added first, so that all leave the same way.
func (s *Shard) seal(seal Seal, time int64) error {
	additions := make([]Addition, len(seal.Partitions))
	for i, m := range seal.Partitions {
		additions[i].Identity = m
	}
	if err := s.add(additions, time); err != nil {
		return err
	}
	sealed := s.markSealed(seal)
	for _, p := range sealed {
		s.touch(p)
		p.freeze()
	}
	if len(sealed) > 0 {
		seals := append(s.Seals(), seal)
		s.mu.Lock()
		s.seals = seals
		s.mu.Unlock()
		s.cfg.OnChange()
	}
	return nil
}

// markSealed seals a Seal's partitions for good, and returns those that were not sealed before.
func (s *Shard) markSealed(seal Seal) (sealed []*Partition) {
	bySlot := s.partitions.Load().bySlot
	for _, m := range seal.Partitions {
		if p := bySlot[m.Slot]; p != nil && p.Identity() == m && p.sealedFor.CompareAndSwap(0, seal.Into) {
			sealed = append(sealed, p)
		}
	}
	return sealed
}

// WantSealed implements Machine.
func (s *Shard) WantSealed(splits []Split) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.splits = splits; slices.ContainsFunc(splits, s.unsealedLocked) {
		signal(s.group.maintainer.changed)
	}
}

// HandOff implements Machine.
func (s *Shard) HandOff(f *Founding, slots map[uint32]uint32) error {
	if !s.stageMu.TryLock() {
		return ErrStaging
	}
	defer s.stageMu.Unlock()
	seals := s.Seals()
	at := slices.IndexFunc(seals, func(seal Seal) bool { return seal.Into == f.Shard })
	if at < 0 {
		return ErrNotSealed
	}
	sealed := make(map[uint32]*Partition)
	for from, to := range slots {
		p := s.partitions.Load().bySlot[from]
		if p == nil || p.sealedFor.Load() != f.Shard {
			return ErrNotSealed
		}
		sealed[to] = p
	}
	if s.durable.Load() < seals[at].Index {
		return ErrNoSnapshot
	}
	return f.addSealed(seals[at], sealed)
}

// CanSplit implements Machine.
func (*Shard) CanSplit() bool { return true }

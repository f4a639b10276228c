package partition

import (
	"strings"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// A Solo joins a shard as a source of a merge. Its seal is a shard's entry without partitions.

// CanSplit implements Machine.
func (s *Solo) CanSplit() bool {
	return s.p.cfg.level() >= featurelevel.Merges && !strings.HasPrefix(s.p.cfg.Topic, "__")
}

// WantSealed implements Machine.
func (s *Solo) WantSealed(splits []Split) {
	if len(splits) == 0 {
		s.wanted.Store(nil)
	} else if !s.p.Sealed() {
		s.wanted.Store(&Split{Into: splits[0].Into, Plan: splits[0].Plan})
		signal(s.p.group.maintainer.changed)
	}
}

func (s *Solo) changes() [][]byte {
	split := s.wanted.Load()
	if split == nil || s.p.Sealed() {
		return nil
	}
	// The second entry is void. It tells the followers at once that the seal is committed.
	return [][]byte{encodeSeal(s.p.cfg.Now().UnixMilli(), *split), s.epochStart()}
}

// Seals implements Machine.
func (s *Solo) Seals() []Seal {
	if seal := s.seal.Load(); seal != nil {
		return []Seal{*seal}
	}
	return nil
}

func (s *Solo) applySeal(l *raft.Log) error {
	e, err := decodeShardEntry(l.Extensions, nil)
	if err != nil || s.p.Sealed() {
		return err
	}
	if err := s.p.ensureLog(); err != nil {
		return err
	}
	s.markSealed(&Seal{e.split, l.Index, l.Term})
	s.p.freeze()
	return nil
}

func (s *Solo) markSealed(seal *Seal) {
	s.p.sealedFor.Store(seal.Into)
	s.seal.Store(seal)
	s.reannounce.Store(true)
	s.p.cfg.OnChange()
}

// announce is Shard.announce for a Solo. statusMu is held.
func (s *Solo) announce() {
	if status := s.status; s.p.cfg.OnStatus != nil {
		_, serves := s.p.Offsets()
		status.Leading = status.Leading && !s.p.Sealed() && (serves || s.sealsKnown)
		s.p.cfg.OnStatus(status)
	}
}

// announceApplied corrects what onStatus has announced, after an epoch start or a seal was applied.
func (s *Solo) announceApplied() {
	if !s.reannounce.Swap(false) {
		return
	}
	s.statusMu.Lock()
	defer s.statusMu.Unlock()
	if s.status.Leading && (!s.sealsKnown || s.p.Sealed()) {
		s.announce()
	}
}

// HandOff implements Machine.
func (s *Solo) HandOff(f *Founding, slots map[uint32]uint32) error {
	if !s.stageMu.TryLock() {
		return ErrStaging
	}
	defer s.stageMu.Unlock()
	seal := s.seal.Load()
	switch {
	case seal == nil || seal.Into != f.Shard:
		return ErrNotSealed
	case !s.sealDurable.Load():
		return ErrNoSnapshot
	}
	return f.addSealed(*seal, map[uint32]*Partition{slots[0]: s.p})
}

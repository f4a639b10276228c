package partition

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

// shardManifestVersion is far above manifestVersion, so that the two formats cannot be confused.
const shardManifestVersion = 101

// ShardManifest is a shard's raft snapshot, as JSON.
type ShardManifest struct {
	Version int      `json:"version"`
	Shard   int32    `json:"shard"`
	Applied uint64   `json:"applied"` // index of the last entry that the snapshot includes
	Epoch   int32    `json:"epoch"`
	Reached [2]int64 `json:"reached"`
	// Used are all slots that ever had a partition. Deleted and released ones are not among Partitions.
	Used       slots          `json:"used"`
	Partitions []SlotManifest `json:"members"` // ordered by slot
	Seals      []Seal         `json:"seals,omitempty"`
}

// SlotManifest is one partition in a ShardManifest.
type SlotManifest struct {
	Identity
	Manifest Manifest `json:"manifest"`
}

// DecodeShardManifest reads a shard's raft snapshot.
func DecodeShardManifest(b []byte) (m ShardManifest, err error) {
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("manifest: %w", err)
	}
	if m.Version != shardManifestVersion {
		return m, fmt.Errorf("manifest of a shard has version %d, this binary supports %d: run a newer one", m.Version, shardManifestVersion)
	}
	if !m.Used.valid() {
		return m, errors.New("manifest: the used slots are out of order")
	}
	last := uint32(0)
	for _, one := range m.Partitions {
		if one.Slot <= last || !m.Used.has(one.Slot) {
			return m, fmt.Errorf("manifest: slot %d does not fit", one.Slot)
		}
		if _, err := one.Manifest.checked(); err != nil {
			return m, fmt.Errorf("slot %d: %w", one.Slot, err)
		}
		last = one.Slot
	}
	for _, seal := range m.Seals {
		last = 0
		for _, one := range seal.Partitions {
			if seal.Into < 1 || one.Slot <= last {
				return m, fmt.Errorf("manifest: the seal for shard %d does not fit", seal.Into)
			}
			last = one.Slot
		}
	}
	return m, nil
}

func (s *Shard) decode(b []byte) (ShardManifest, error) {
	m, err := DecodeShardManifest(b)
	if err == nil && m.Shard != s.cfg.Index {
		err = fmt.Errorf("the manifest is that of shard %d, not %d", m.Shard, s.cfg.Index)
	}
	return m, err
}

// Snapshot implements replication.StateMachine.
func (s *Shard) Snapshot() (raft.FSMSnapshot, error) {
	s.applyMu.Lock()
	defer s.applyMu.Unlock()
	if s.broken != nil {
		return nil, s.broken
	}
	s.mu.Lock()
	m := &ShardManifest{
		Version: shardManifestVersion, Shard: s.cfg.Index, Applied: s.applied.Load(), Epoch: s.epoch, Reached: s.reached, Used: slices.Clone(s.used),
	}
	s.mu.Unlock()
	live, restores := s.partitions.Load(), s.restores
	m.Seals = s.sealsOf(live)
	snap := &snapshot{manifest: m, persisted: func(size int) error {
		s.durable.Store(m.Applied)
		s.manifestBytes.Store(int64(size))
		s.sweep()
		return s.pruneMarkers(m, restores)
	}}
	for _, p := range live.list {
		one, err := p.capture(snap)
		if err != nil {
			return nil, err
		}
		m.Partitions = append(m.Partitions, SlotManifest{p.Identity(), one})
	}
	return snap, nil
}

// Restore implements replication.StateMachine. It looks at all partitions before it fails, so that
// all corruption is known after one attempt.
func (s *Shard) Restore(r io.ReadCloser) error {
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, maxManifest))
	if err != nil {
		return fmt.Errorf("read manifest: %w", err)
	}
	m, err := s.decode(b)
	if err != nil {
		return err
	}
	s.stageMu.Lock()
	defer s.stageMu.Unlock()
	s.applyMu.Lock()
	defer s.applyMu.Unlock()
	s.manifestBytes.Store(int64(len(b)))
	if err = s.restore(m); err != nil && s.broken == nil {
		s.broken = fmt.Errorf("%w: %w", ErrStorage, err) // the node opens the replica again
	}
	return err
}

func (s *Shard) restore(m ShardManifest) error {
	s.stager.forget()
	s.stagedIndex, s.restores = 0, s.restores+1
	s.epoch = m.Epoch
	s.applied.Store(m.Applied)
	s.durable.Store(m.Applied)
	s.mu.Lock()
	s.used, s.reached, s.seals = m.Used, m.Reached, m.Seals
	s.mu.Unlock()

	var added []*Partition
	var errs []error
	live, named := s.partitions.Load().bySlot, make(map[uint32]bool, len(m.Partitions))
	adoptErrs := s.adoptNew(m, live)
	for i, one := range m.Partitions {
		if s.isMarked(one.Slot) || live[one.Slot] == nil && s.cfg.Deleted(one.TopicID) {
			continue
		}
		p := live[one.Slot]
		if p == nil {
			p = s.newPartition(one.Identity, one.Manifest.SegmentBytes)
		}
		err := adoptErrs[i]
		if err == nil {
			err = p.install(one.Manifest)
		}
		if err == nil && live[one.Slot] == nil {
			added = append(added, p)
		}
		if err != nil && (s.cfg.Deleted(one.TopicID) || s.cfg.Released(one.Identity)) {
			continue // the partition is being removed, so it needs no repair
		}
		if named[one.Slot] = true; err != nil {
			errs = append(errs, fmt.Errorf("partition %s/%d: %w", one.Topic, one.Index, err))
			if p.corrupt != nil {
				s.cfg.OnCorrupt(one.Identity, p.corrupt)
			}
		}
	}
	s.change(added, nil)
	for _, seal := range m.Seals {
		if len(s.markSealed(seal)) > 0 {
			s.cfg.OnChange()
		}
	}
	return errors.Join(append(errs, s.removeUnnamed(m.Used, named))...)
}

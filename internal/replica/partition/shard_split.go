package partition

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Partitions leave a shard only for a new one on the same nodes (docs/adr/0040):
//
//  1. The leader commits a seal. The partitions take nothing more, and stay in the shard's manifests.
//  2. Each node that has a durable manifest with the seal links their segments into its replica
//     of the new shard, which begins with their state (HandOff).
//  3. When the new shard has committed an entry, the partitions are released, and removed as deleted
//     ones are.

// Split names the partitions that leave for a new shard. They keep their slots.
type Split struct {
	Into       int32      `json:"into"`
	Partitions []Identity `json:"members"` // ordered by slot
	// Plan encodes the new shard's replicas, for nodes that cannot reach etcd. This package only stores it.
	Plan []byte `json:"plan"`
}

// Seal is a Split that was committed, with the position of its entry.
type Seal struct {
	Split
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// Errors of HandOff.
var (
	// ErrNotSealed: this replica has not sealed the partitions yet, or has released some.
	ErrNotSealed = errors.New("the replica does not have all sealed partitions")
	// ErrNoSnapshot: the shard must take a snapshot first.
	ErrNoSnapshot = errors.New("the seal is in no snapshot yet")
)

// Sealed reports whether the partition has left for a new shard.
func (p *Partition) Sealed() bool { return p.sealedFor.Load() != 0 }

// left reports whether the partition is removed or sealed, so that its shard skips its commands.
func (p *Partition) left() bool { return p.removed.Load() || p.Sealed() }

// Seals returns the seals of which this replica still has partitions.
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
		if base, ok := p.log.Active(); ok {
			p.log.Roll(base)
		}
		s.group.queue.dismiss(p)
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

// HandOff durably links into dir the partitions that were sealed for a new shard. It returns that
// shard's first manifest, and the term that its terms must exceed. It may be repeated until the
// manifest is stored.
func (s *Shard) HandOff(into int32, dir string) (manifest []byte, term uint64, err error) {
	if !s.stageMu.TryLock() {
		return nil, 0, ErrStaging
	}
	defer s.stageMu.Unlock()
	seals := s.Seals()
	at := slices.IndexFunc(seals, func(seal Seal) bool { return seal.Into == into })
	if at < 0 {
		return nil, 0, ErrNotSealed
	}
	m, pins, err := s.pinSealed(seals[at])
	defer func() {
		for _, pin := range pins {
			err = errors.Join(err, pin.Close())
		}
	}()
	if err != nil {
		return nil, 0, err
	}
	// A restart truncates segments to the manifest. One from before the seal would truncate the linked files.
	if s.durable.Load() < seals[at].Index {
		return nil, 0, ErrNoSnapshot
	}
	if err := s.clone(pins, dir); err != nil {
		return nil, 0, fmt.Errorf("link segments: %w", err)
	}
	manifest, err = json.Marshal(&m)
	return manifest, seals[at].Term, err
}

// pinSealed returns the new shard's manifest, and pins for its partitions. stageMu is held.
func (s *Shard) pinSealed(seal Seal) (m ShardManifest, pins map[*Partition]*seglog.Pin, err error) {
	m = ShardManifest{Version: shardManifestVersion, Shard: seal.Into, Applied: 1, Epoch: int32(seal.Term)}
	pins = make(map[*Partition]*seglog.Pin)
	for _, one := range seal.Partitions {
		m.Used = m.Used.with(one.Slot)
		if s.cfg.Deleted(one.TopicID) {
			continue
		}
		p := s.partitions.Load().bySlot[one.Slot]
		if p == nil || p.sealedFor.Load() != seal.Into {
			return m, pins, ErrNotSealed
		}
		p.applyMu.Lock()
		log, err := p.storedLocked()
		if err == nil {
			pins[p] = log.Pin()
			m.Partitions = append(m.Partitions, SlotManifest{one, p.state.manifest(pins[p].State())})
		}
		p.applyMu.Unlock()
		if err != nil {
			return m, pins, err
		}
	}
	return m, pins, nil
}

// dirsAtOnce is how many directories are synced concurrently, to share a file system commit.
const dirsAtOnce = 8

func (s *Shard) clone(pins map[*Partition]*seglog.Pin, dir string) error {
	fsys := s.cfg.Segments.FS
	sealed := slices.SortedFunc(maps.Keys(pins), compareSlots)
	var goals []seglog.Goal
	for _, p := range sealed {
		goals = append(goals, seglog.Goal{Log: p.log, State: pins[p].State()})
	}
	if err := errors.Join(seglog.SyncAll(goals), fsys.MkdirAll(dir)); err != nil {
		return err
	}
	dirs := []string{filepath.Dir(dir), dir}
	for _, p := range sealed {
		own := SlotDir(dir, p.slot)
		if err := fsys.RemoveAll(own); err != nil {
			return err
		}
		if len(pins[p].State().Segments) == 0 {
			continue
		}
		if err := pins[p].Clone(logDir(own)); err != nil {
			return err
		}
		dirs = append(dirs, own, logDir(own))
	}
	var syncs errgroup.Group
	syncs.SetLimit(dirsAtOnce)
	for _, dir := range dirs {
		syncs.Go(func() error { return fsys.SyncDir(dir) })
	}
	return syncs.Wait()
}

// CanSplit implements Machine.
func (*Shard) CanSplit() bool { return true }

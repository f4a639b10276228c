package partition

import (
	"github.com/hashicorp/raft"
)

// ListClosed returns the partitions that have files in a closed replica of a shard. If the log is
// unreadable, it returns the partitions that it has identified together with the error.
func ListClosed(cfg Config) (stored []Identity, err error) {
	s := &Shard{cfg: ShardConfig{Config: cfg}}
	if err := s.readMarkers(); err != nil {
		return nil, err
	}
	slots, err := s.listSlots("")
	if err != nil {
		return nil, err
	}
	unidentified := make(map[uint32]bool, len(slots))
	for _, slot := range slots {
		unidentified[slot] = true
	}
	named, err := NamedInClosed(cfg)
	for _, p := range named {
		if unidentified[p.Slot] {
			delete(unidentified, p.Slot)
			stored = append(stored, p)
		}
	}
	return stored, err
}

// NamedInClosed returns the partitions that a closed shard's manifest and raft log name, in that order.
func NamedInClosed(cfg Config) (named []Identity, err error) {
	err = cfg.Host.Replay(cfg.Replica, func(manifest []byte) error {
		m, err := DecodeShardManifest(manifest)
		if err != nil {
			return err
		}
		for _, one := range m.Partitions {
			named = append(named, one.Identity)
		}
		return nil
	}, func(l *raft.Log) error {
		_, added := EntrySlots(l.Extensions)
		named = append(named, added...)
		return nil
	})
	return named, err
}

// EraseClosed removes partitions from a closed replica of a shard, which can still be opened afterwards.
func EraseClosed(cfg Config, slots []uint32) error {
	s := &Shard{cfg: ShardConfig{Config: cfg}, deleted: make(map[uint32]bool)}
	return s.erase(slots)
}

package replication

import (
	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/wal"
)

type (
	// Placement says where the data of an entry will probably lie in a state machine's file.
	Placement = wal.Placement
	// Extent is the place of a part of an entry in the write-ahead log.
	Extent = wal.Extent
)

// A Placer is a StateMachine that stores the data of entries in files. Where the file system can share blocks, the
// write-ahead log aligns large entries with those files, so that Group.Locate can save the second write.
type Placer interface {
	// Place guesses where a command's data will lie. earlier are the entries before it that may not have been applied
	// yet. It is called beside ApplyBatch, before the entry is stored, and must not block.
	Place(entry *raft.Log, earlier []raft.Log) Placement
}

// CanClone reports whether the write-ahead log is on a file system that can share its blocks.
func (h *Host) CanClone() bool { return h.wal != nil && h.wal.CanClone() }

// attachPlacer lasts until the group's store is closed.
func (g *Group) attachPlacer() {
	placer, places := g.cfg.StateMachine.(Placer)
	if shared, ok := g.store.(sharedStore); ok && places {
		shared.SetPlacer(placer.Place)
	}
}

// Locate returns where the write-ahead log holds size bytes of an applied entry's data, which begin after skip. It returns
// nil unless they should be cloned from there.
func (g *Group) Locate(entry *raft.Log, skip, size int) *Extent {
	shared, ok := g.store.(sharedStore)
	if !ok {
		return nil
	}
	return shared.Locate(entry.Index, entry.Term, skip, size)
}

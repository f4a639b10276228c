package wal

import (
	"github.com/hashicorp/raft"
)

// A Placement says where the data of an entry will probably be stored once it is applied. The zero value
// says that it is unknown.
type Placement struct {
	// Offset is that of the data's first byte in another file.
	Offset int64
	// Largest is the size of the data's largest part that will be stored there unchanged, or nearly so.
	Largest int
}

// A Placer guesses the Placement of a command entry. earlier are the entries before it that may not have been applied
// yet, with Index, Type, Data and Extensions. It must not block or call the log. A wrong guess costs a second write.
type Placer func(entry *raft.Log, earlier []raft.Log) Placement

// maxEarlier bounds the entries that a Placer gets.
const maxEarlier = 512

// SetPlacer has the group's large entries aligned for cloning. nil ends that.
func (g *Group) SetPlacer(place Placer) {
	g.log.mu.Lock()
	defer g.log.mu.Unlock()
	g.placer = place
}

// place sets the placements of a request's large entries.
func (g *Group) place(r *request) {
	smallest := g.log.cloning.smallest.Load()
	if smallest == 0 || r.size < smallest {
		return
	}
	placer, earlier := g.unapplied()
	if placer == nil {
		return
	}
	for i, entry := range r.logs {
		if entry.Type == raft.LogCommand && int64(len(entry.Data)) >= smallest {
			r.parts[i].placement = placer(entry, earlier)
		}
		earlier = append(earlier, *entry)
	}
}

// unapplied returns the group's Placer, and the entries in memory that have not been applied.
func (g *Group) unapplied() (Placer, []raft.Log) {
	g.log.mu.Lock()
	defer g.log.mu.Unlock()
	last := g.lastLocked()
	count := min(last-min(g.applied.Load(), last), uint64(len(g.recent)), maxEarlier)
	entries := make([]raft.Log, count)
	for i, c := range g.recent[len(g.recent)-len(entries):] {
		entries[i] = raft.Log{Index: last - count + 1 + uint64(i), Type: c.typ, Data: c.data, Extensions: c.ext}
	}
	return g.placer, entries
}

// pad chooses the padding before each frame of the batch that will be cloned, so that its data has the same position
// within a page as at its Placement. Padding takes only room that nothing else needs.
func (c *committer) pad() {
	l := c.log
	least := l.cloning.least.Load()
	if least == 0 {
		return
	}
	l.mu.Lock()
	room := c.room() - l.keptLocked()
	clones := l.clonesLocked() && l.noSpace == nil
	l.mu.Unlock()
	at := c.file.end + batchHead
	for _, r := range c.batch {
		for i := range r.parts {
			p := &r.parts[i]
			size := paddingFor(at, p.placement.Offset)
			if clones && int64(p.placement.Largest) >= least && size <= room {
				p.padding = size
				room -= size
			}
			at += p.padding + frameHead + int64(len(p.data)+len(p.ext))
		}
	}
}

// paddingFor returns the size of the frame that must lie at an offset, so that the payload of the next one is aligned with target.
func paddingFor(at, target int64) int64 {
	size := (target - at - frameHead) & (pageSize - 1)
	if size > 0 && size < frameHead {
		size += pageSize
	}
	return size
}

// paddingFrame returns a frame of a size, without its checksum. It releases the entries up to index 0, so every
// version of the log reads it and does nothing.
func (c *committer) paddingFrame(group uint64, size int64) (head, payload []byte) {
	payload = c.zeros[:size-frameHead]
	h := frameHeader{kind: KindRelease, group: group, length: uint32(len(payload)), payload: payloadSum(payload, nil)}
	return h.append(make([]byte, 0, frameHead)), payload
}

// IsPadding reports whether the frame only aligns the next one.
func (f Frame) IsPadding() bool { return f.Kind == KindRelease && f.Index == 0 }

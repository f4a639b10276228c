package wal

import (
	"time"

	"github.com/hashicorp/raft"
)

// tail keeps the newest entries of all groups in memory, within one budget.
// Log.mu guards it. The entries of each group in it are the last ones that the
// group has, so the list's front is always the first in its group.
type tail struct {
	budget, bytes int64
	front, back   *cached
	free          *cached // chained by next
}

// cached is one entry. Its slices belong to whoever stored the entry and are
// never changed.
type cached struct {
	prev, next *cached
	group      *Group
	typ        raft.LogType
	at         time.Time
	data, ext  []byte
	ahead      bool   // not on disk yet: it can't be evicted
	until      uint64 // it is wanted until the group has applied this index; 0: not at all
}

const (
	// wantedFactor is how many times its budget the tail may take for entries that are still
	// to be applied. Evicted, each would be read from the disk again in a moment, and for
	// each follower too: just when producers have more on its way than the node keeps up with.
	wantedFactor = 4
	// wantedMin is the least that such an entry has. Smaller ones are raft's own, which nobody
	// applies, or those of quiet groups, whose followers hear late that they are committed.
	wantedMin = 4 << 10
)

const cachedOverhead = 160 // bytes of one cached, about

func (c *cached) cost() int64 { return cachedOverhead + int64(len(c.data)+len(c.ext)) }

// An origin is where an entry comes from.
type origin int

const (
	recovered origin = iota // an earlier process wrote it
	stored                  // it was just written
	promised                // it is about to be
)

// push adds g's newest entry.
func (t *tail) push(g *Group, log *raft.Log, from origin) {
	c := t.free
	if c == nil {
		c = new(cached)
	} else {
		t.free = c.next
	}
	*c = cached{prev: t.back, group: g, typ: log.Type, at: log.AppendedAt, data: log.Data, ext: log.Extensions, ahead: from == promised}
	if from != recovered && c.cost() >= wantedMin {
		c.until = log.Index
	}
	if t.back == nil {
		t.front = c
	} else {
		t.back.next = c
	}
	t.back = c
	t.bytes += c.cost()
	g.recent = append(g.recent, c)
}

// trim evicts the oldest entries above the budget. Those ahead of the disk are the
// newest ones.
func (t *tail) trim() {
	for t.front != nil && t.bytes > t.budget && !t.front.ahead {
		g := t.front.group
		if t.front.until > g.applied.Load() && t.bytes <= wantedFactor*t.budget {
			return
		}
		t.remove(t.front)
		g.recent[0] = nil
		g.recent = g.recent[1:]
	}
}

// Applied says that the group's state machine has the entries up to index: memory is kept
// for those behind it, within limits. It decides nothing else, and does not wait.
func (g *Group) Applied(index uint64) { g.applied.Store(index) }

// remove takes c out of the list; the caller takes it out of its group.
func (t *tail) remove(c *cached) {
	if c.prev == nil {
		t.front = c.next
	} else {
		c.prev.next = c.next
	}
	if c.next == nil {
		t.back = c.prev
	} else {
		c.next.prev = c.prev
	}
	t.bytes -= c.cost()
	*c = cached{next: t.free}
	t.free = c
}

// dropFirst forgets what g has in memory of its first n entries.
func (t *tail) dropFirst(g *Group, n int) {
	n -= len(g.slots) - len(g.recent)
	if n <= 0 {
		return
	}
	for i, c := range g.recent[:n] {
		t.remove(c)
		g.recent[i] = nil
	}
	g.recent = g.recent[n:]
}

// dropLast forgets what g has in memory of its last n entries.
func (t *tail) dropLast(g *Group, n int) {
	keep := max(0, len(g.recent)-n)
	for i, c := range g.recent[keep:] {
		t.remove(c)
		g.recent[keep+i] = nil
	}
	g.recent = g.recent[:keep]
}

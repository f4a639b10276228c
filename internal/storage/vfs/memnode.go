package vfs

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"sort"
	"time"
)

// memNode is a *memDir or a *memInode: what a name stands for, now and after a
// crash.
type memNode interface {
	crash(r *rand.Rand, survive float64)
	// unlink takes one name from each file in the node, and returns the lengths of those that had no other.
	unlink() int64
}

// memChange is one un-synced change of a directory; a nil node is a removal.
type memChange struct {
	name string
	node memNode
	more bool // the next change belongs to the same operation
}

type memDir struct {
	names   map[string]memNode // now
	durable map[string]memNode // after a crash
	pending []memChange        // what leads from durable to names
}

func newMemDir() *memDir {
	return &memDir{names: make(map[string]memNode), durable: make(map[string]memNode)}
}

func (d *memDir) change(changes ...memChange) {
	for i, c := range changes {
		c.more = i < len(changes)-1
		d.pending = append(d.pending, c)
		applyChange(d.names, c)
	}
}

func applyChange(names map[string]memNode, c memChange) {
	if c.node == nil {
		delete(names, c.name)
	} else {
		names[c.name] = c.node
	}
}

func (d *memDir) sync() {
	for _, c := range d.pending {
		applyChange(d.durable, c)
	}
	d.pending = nil
}

func (d *memDir) crash(r *rand.Rand, survive float64) {
	keep := 0
	if r != nil && len(d.pending) > 0 {
		keep = r.IntN(len(d.pending) + 1)
		for keep > 0 && d.pending[keep-1].more {
			keep--
		}
	}
	for _, c := range d.pending[:keep] {
		applyChange(d.durable, c)
	}
	d.pending = nil
	d.names = make(map[string]memNode, len(d.durable))
	sorted := make([]string, 0, len(d.durable))
	for name, n := range d.durable {
		d.names[name] = n
		sorted = append(sorted, name)
	}
	sort.Strings(sorted) // a map's order must not decide what r says
	for _, name := range sorted {
		d.names[name].crash(r, survive)
	}
}

func (d *memDir) unlink() (sum int64) {
	for _, n := range d.names {
		sum += n.unlink()
	}
	return sum
}

// countLinks sets the links of all files below d, and returns the sum of their lengths. seen has those so far.
func (d *memDir) countLinks(seen map[*memInode]bool) (sum int64) {
	for _, n := range d.names {
		switch n := n.(type) {
		case *memDir:
			sum += n.countLinks(seen)
		case *memInode:
			if !seen[n] {
				seen[n] = true
				n.links = 0
				sum += n.size()
			}
			n.links++
		}
	}
	return sum
}

// copyNode copies a node and all that it holds; done are the copies so far, since a
// node can have several names.
func copyNode(n memNode, done map[memNode]memNode) memNode {
	if n == nil || done[n] != nil {
		return done[n]
	}
	switch n := n.(type) {
	case *memInode:
		done[n] = &memInode{data: bytes.Clone(n.data), durableSize: n.durableSize, old: maps.Clone(n.old), lost: maps.Clone(n.lost), modified: n.modified}
	case *memDir:
		d := newMemDir()
		done[n] = d
		for name, held := range n.names {
			d.names[name] = copyNode(held, done)
		}
		for name, held := range n.durable {
			d.durable[name] = copyNode(held, done)
		}
		for _, c := range n.pending {
			c.node = copyNode(c.node, done)
			d.pending = append(d.pending, c)
		}
	}
	return done[n]
}

// memInode is a file's bytes.
type memInode struct {
	data        []byte           // now
	durableSize int64            // after a crash
	old         map[int64][]byte // durable bytes of the sectors written since the last sync
	lost        map[int64][]byte // the same of those whose sync has failed: a later one passes them over
	modified    time.Time
	links       int // its names
}

func (n *memInode) size() int64 { return int64(len(n.data)) }

func (n *memInode) unlink() int64 {
	n.links--
	if n.links > 0 {
		return 0
	}
	return n.size()
}

// touch keeps the durable bytes of the sectors of [from, to) before they change.
func (n *memInode) touch(from, to int64) {
	if n.old == nil {
		n.old = make(map[int64][]byte)
	}
	for s := from / SectorSize; s*SectorSize < to; s++ {
		if _, ok := n.old[s]; ok {
			continue
		}
		if was, ok := n.lost[s]; ok {
			n.old[s] = was
			delete(n.lost, s)
			continue
		}
		var was []byte
		if s*SectorSize < min(n.durableSize, n.size()) {
			was = append(was, n.data[s*SectorSize:min((s+1)*SectorSize, n.durableSize, n.size())]...)
		}
		n.old[s] = was
	}
}

func (n *memInode) resize(size int64) {
	have := n.size()
	if size < have {
		n.touch(size, have)
		n.data = n.data[:size]
		return
	}
	n.touch(have, size)
	if size <= int64(cap(n.data)) {
		n.data = n.data[:size]
		clear(n.data[have:])
		return
	}
	grown := make([]byte, size, max(size, 2*have))
	copy(grown, n.data)
	n.data = grown
}

func (n *memInode) sync() {
	n.durableSize = n.size()
	n.old = nil
}

// failSync leaves what was written in the cache alone, as if it were durable.
func (n *memInode) failSync() {
	if n.lost == nil {
		n.lost = make(map[int64][]byte)
	}
	maps.Copy(n.lost, n.old)
	n.old = nil
}

func (n *memInode) crash(r *rand.Rand, survive float64) {
	n.failSync()
	now := n.data
	size := n.durableSize
	if r != nil && r.Float64() < survive {
		size = int64(len(now))
	}
	n.data = make([]byte, size)
	copy(n.data, now)
	sectors := make([]int64, 0, len(n.lost))
	for s := range n.lost {
		sectors = append(sectors, s)
	}
	sort.Slice(sectors, func(i, j int) bool { return sectors[i] < sectors[j] })
	for _, s := range sectors {
		if r != nil && r.Float64() < survive {
			continue // the new bytes made it
		}
		if s*SectorSize >= size {
			continue
		}
		sector := n.data[s*SectorSize : min((s+1)*SectorSize, size)]
		clear(sector)
		copy(sector, n.lost[s])
	}
	n.lost = nil
	n.sync()
}

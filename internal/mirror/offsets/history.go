package offsets

import (
	"maps"
	"slices"
	"time"
)

// held is a local offset.
type held struct {
	offset int64
	own    bool   // a client here has set it
	sum    uint64 // of a share group's finished offsets
}

// holdings are the local offsets of a group.
type holdings map[partition]held

func (h holdings) of(p partition) held {
	if at, ok := h[p]; ok {
		return at
	}
	return held{offset: unknown}
}

// after returns the local offsets once a commit has had an outcome.
func (c commit) after(o outcome, replaces bool) holdings {
	all := make(holdings, len(c.Offsets))
	for i, e := range c.Offsets[:min(len(c.Offsets), len(o.Stored))] {
		at := held{offset: o.Stored[i], own: i < len(o.Own) && o.Own[i]}
		if i < len(o.Sums) {
			at.sum = o.Sums[i]
		}
		replaced := i < len(o.Replaced) && o.Replaced[i]
		if o.Code == 0 && !o.InUse && (replaced || e.Offset > at.offset || replaces && e.Offset >= 0 && e.Offset < at.offset) {
			at = held{offset: e.Offset, sum: e.Finished.Sum()}
		}
		all[partition{e.Topic, e.Partition}] = at
	}
	return all
}

// surprised reports whether the coordinator had other offsets than the commit expected.
func (c commit) surprised(o outcome) bool {
	return len(o.Stored) > 0 && !slices.EqualFunc(c.Offsets, o.Stored, func(e entry, at int64) bool { return e.Expected == at })
}

// A history is what earlier rounds have seen of one of the source's groups.
type history struct {
	source map[partition]position
	// local was read before the source is read again, so a commit that expects it cannot undo a later one.
	local holdings
	// usedThere says that the group was used at the source more recently than here.
	usedThere bool
	asOf      time.Time // when the source had the stored offsets, or else when the group was first seen
}

// remember brings the histories up to date with the source.
func (f *Follower) remember(r *round) {
	next := make(map[string]*history, len(r.groups))
	for name, h := range f.groups {
		if r.incomplete != nil && f.now().Sub(h.asOf) < forgetAfter {
			next[name] = h
		}
	}
	for name, g := range r.groups {
		h := f.groups[name]
		if h == nil {
			h = &history{asOf: f.now()}
		}
		h.usedThere = h.usedThere || g.hasMembers
		for p, was := range h.source {
			now, ok := g.offsets[p]
			h.usedThere = h.usedThere || ok && now.offset != was.offset
		}
		// Below generation 1, the offsets that a mirror stored at feature level 6 look like a client's.
		g.overrules = r.switched() && (h.usedThere || !r.reversed)
		h.source, next[name], r.groups[name] = g.offsets, h, g
	}
	f.groups = next
}

// forgetAfter bounds the histories of groups that cannot be read.
const forgetAfter = 24 * time.Hour

// record takes in the local offsets after a commit.
func (h *history) record(local holdings, inUse bool) {
	if len(local) == 0 {
		return
	}
	if inUse && h.local != nil && !maps.EqualFunc(h.local, local, func(a, b held) bool { return a.offset == b.offset }) {
		h.usedThere = false
	}
	h.local = local
}

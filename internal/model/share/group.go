package share

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// Status is the durable state of an offset. Only a Redrive lowers it.
type Status uint8

// The values of Status. Their numbers are stored.
const (
	Available Status = iota
	Rejected         // by a member; waits for the dead-letter topic
	Exhausted        // its deliveries; waits for the dead-letter topic
	Done
)

// Archiving reports whether the record still has to be written to the dead-letter topic.
func (s Status) Archiving() bool { return s == Rejected || s == Exhausted }

// A Range is the offsets from First up to, but not including, End.
type Range struct {
	First, End int64
	Deliveries int16
	Status     Status
}

// Epoch orders the commands of a group's coordinators.
type Epoch struct {
	Term    uint64 `json:"term"`
	Counter uint64 `json:"counter"`
}

// Compare returns -1, 0 or 1 if e is older than, equal to or newer than o.
func (e Epoch) Compare(o Epoch) int {
	return cmp.Or(cmp.Compare(e.Term, o.Term), cmp.Compare(e.Counter, o.Counter))
}

// Unset is the start of a group that has not fetched yet. share.auto.offset.reset then decides.
const Unset = -1

// Group is one share group's durable state in a partition. It is immutable.
type Group struct {
	Name  string `json:"name"`
	Epoch Epoch  `json:"epoch"`
	Start int64  `json:"start"` // no offset below it is delivered
	// Ranges ascend. Offsets without one were never delivered. Only archiving ranges lie below Start.
	Ranges Ranges `json:"ranges,omitempty"`
	Lost   Losses `json:"lost,omitzero"`

	Dropped  Dropped  `json:"dropped,omitzero"`
	Redrives Redrives `json:"redrives,omitzero"`
	// Joined may be set while Start is Unset. Older programs drop it, so only a leader's decisions may use it.
	Joined *Joined `json:"joined,omitempty"`
}

// Memory per group, range and byte of a name. Each covers its size in a manifest, where a name may be escaped.
const groupBytes, rangeBytes, nameBytes = 128, 24, 6

// Size estimates the group's memory.
func (g *Group) Size() int64 {
	return groupBytes + g.Joined.size() + g.Lost.size() + g.Dropped.size() + g.Redrives.size() + nameBytes*int64(len(g.Name)) + rangeBytes*int64(len(g.Ranges))
}

// Archiving returns the ranges that wait for the dead-letter topic.
func (g *Group) Archiving() (all []Range) {
	for _, r := range g.Ranges {
		if r.Status.Archiving() {
			all = append(all, r)
		}
	}
	return all
}

// Lag returns how many offsets below end are not done, or -1 while the start is Unset.
func (g *Group) Lag(end int64) int64 {
	if g.Start == Unset {
		return -1
	}
	lag := end - g.Start
	for _, r := range g.Ranges {
		if r.Status == Done {
			lag -= r.End - r.First
		}
	}
	return max(lag, 0)
}

// With returns the group with a start of at least start, and with the ascending changes. An offset keeps
// the higher of two statuses and delivery counts, so changes can be repeated.
func (g *Group) With(start int64, changes Ranges) *Group {
	next := new(*g)
	next.Start, next.Ranges = max(g.Start, start), nil
	for old, at := g.Ranges, int64(0); len(old)+len(changes) > 0; old, changes = old.after(at), changes.after(at) {
		a, b := old.head(at), changes.head(at)
		r := Range{at, min(a.End, b.End), max(a.Deliveries, b.Deliveries), max(a.Status, b.Status)}
		if at = r.End; !r.Status.Archiving() {
			r.First = max(r.First, next.Start)
		}
		switch {
		case r.First >= r.End || r.Status == Available && r.Deliveries == 0:
		case r.Status == Done && r.First == next.Start:
			next.Start = r.End
		default:
			next.Ranges = next.Ranges.add(r)
		}
	}
	next.Ranges = slices.Clone(next.Ranges) // without spare capacity
	return next
}

// Ranges ascend and do not overlap.
type Ranges []Range

// after drops the ranges that end at or below an offset.
func (rs Ranges) after(offset int64) Ranges {
	if len(rs) == 0 || rs[0].End > offset {
		return rs
	}
	return rs[sort.Search(len(rs), func(i int) bool { return rs[i].End > offset }):]
}

// head describes an offset and the equal ones that follow it. rs must be a result of after.
func (rs Ranges) head(offset int64) Range {
	switch {
	case len(rs) == 0:
		return Range{First: offset, End: math.MaxInt64}
	case rs[0].First > offset:
		return Range{First: offset, End: rs[0].First}
	}
	return Range{offset, rs[0].End, rs[0].Deliveries, rs[0].Status}
}

// add appends a range, or extends the last one.
func (rs Ranges) add(r Range) Ranges {
	if r.Status == Done {
		r.Deliveries = 0
	}
	if n := len(rs) - 1; n >= 0 && rs[n].End == r.First && rs[n].Status == r.Status && rs[n].Deliveries == r.Deliveries {
		rs[n].End = r.End
		return rs
	}
	return append(rs, r)
}

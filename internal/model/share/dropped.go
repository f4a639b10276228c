package share

import "slices"

// Bounds of Dropped, in ranges.
const (
	// MaxDropped is what a group keeps in a partition. Each further drop copies them.
	MaxDropped = 25_000
	// MinDropped is what it keeps when memory is short.
	MinDropped = 8
	// maxCopiedDropped is what a Finished has, so that hundreds of partitions fit into MaxFinished.
	maxCopiedDropped = 2000

	droppedBytes = 64 // in a manifest, without the ranges
)

// Ops that need featurelevel.DroppedJobs.
const (
	opKeep        Op = 9  // an Update with Drop and Keep
	opCopyDropped Op = 10 // a Reset with Copy and Dropped
)

// Dropped has the offsets of the jobs that were rejected or exhausted without a dead-letter topic. They
// count as done, and leave it when a Redrive or a Reset reopens them, or the log start passes them.
type Dropped struct {
	Jobs Ranges `json:"jobs,omitempty"`
	// Mixed covers the jobs for which Jobs had no room, together with the offsets between them.
	Mixed Ranges `json:"mixed,omitempty"`
}

// Len returns the number of ranges.
func (d Dropped) Len() int { return len(d.Jobs) + len(d.Mixed) }

// IsZero reports whether there are no offsets.
func (d Dropped) IsZero() bool { return d.Len() == 0 }

func (d Dropped) size() int64 {
	if d.IsZero() {
		return 0
	}
	return droppedBytes + rangeBytes*int64(d.Len())
}

// Folded returns at most limit ranges that cover the same jobs: the oldest become one mixed range. limit must be positive.
func (d Dropped) Folded(limit int) Dropped {
	if d.Len() <= limit {
		return d
	}
	oldest := max(len(d.Jobs)-(limit-1), 0)
	mixed := d.Mixed.or(d.Jobs[:oldest])
	return Dropped{Jobs: d.Jobs[oldest:], Mixed: Ranges{{First: mixed[0].First, End: mixed[len(mixed)-1].End}}}
}

// And returns the part that lies within some offsets.
func (d Dropped) And(offsets Ranges) Dropped {
	if d.IsZero() {
		return Dropped{}
	}
	return Dropped{Jobs: d.Jobs.And(offsets), Mixed: d.Mixed.And(offsets)}
}

// Without returns the part that lies outside some offsets.
func (d Dropped) Without(offsets Ranges) Dropped {
	if d.IsZero() {
		return Dropped{}
	}
	return Dropped{Jobs: d.Jobs.Without(offsets), Mixed: d.Mixed.Without(offsets)}
}

// All returns the offsets of Jobs and Mixed.
func (d Dropped) All() Ranges { return d.Jobs.or(d.Mixed) }

// CountMixed returns the number of offsets that are only in Mixed.
func (d Dropped) CountMixed() int64 {
	if len(d.Mixed) == 0 {
		return 0
	}
	return d.Mixed.Without(d.Jobs).Count()
}

func (d Dropped) hasBelow(offset int64) bool {
	return d.Jobs.beginsWith(offset-1) || d.Mixed.beginsWith(offset-1)
}

// retained returns the part that the log still has.
func (d Dropped) retained(logStart int64) Dropped {
	if !d.hasBelow(logStart) {
		return d
	}
	return d.Without(Ranges{{End: logStart}})
}

// stillDone returns the group's Dropped without the offsets that a new start has made available again.
func (g *Group) stillDone() Dropped {
	if g.Start == Unset || g.Dropped.IsZero() {
		return g.Dropped
	}
	return g.Dropped.And(g.passed())
}

// HasDropped reports whether any group has a Dropped.
func (s State) HasDropped() bool {
	return slices.ContainsFunc(s.Groups, func(g *Group) bool { return !g.Dropped.IsZero() })
}

func (d Dropped) append(b []byte) []byte { return d.Mixed.append(d.Jobs.append(b)) }

func (d *decoder) dropped() Dropped { return Dropped{Jobs: d.ranges(), Mixed: d.ranges()} }

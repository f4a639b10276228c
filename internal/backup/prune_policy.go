package backup

import (
	"slices"
	"time"
)

// The command's defaults for PruneOptions.
const (
	DefaultAbandonedAfter = 24 * time.Hour
	DefaultMinFree        = 256 << 20
)

// PruneOptions say which backups stay. One rule that keeps a backup is enough.
type PruneOptions struct {
	// KeepLast is how many complete backups stay for each cluster and selection of topics. The
	// newest one always does. A backup that lacks something does not count against a whole one.
	KeepLast int
	// KeepWithin keeps the complete backups that began at most this long before Now.
	KeepWithin time.Duration
	// AbandonedAfter is how long an incomplete backup may still run after the next one began, and how
	// long after its own start the data of an interrupted one stays.
	AbandonedAfter time.Duration
	Now            time.Time
	DryRun         bool
	// MinFree is the number of free bytes below which a directory keeps no data for interrupted backups.
	MinFree uint64
	// Note receives what a person should know. It may be nil.
	Note func(string)

	full  bool            // the place has less than MinFree
	inUse map[string]bool // ids of the backups with a live lock; nil if the locks are unknown
}

// Decision is what Prune does with a backup.
type Decision struct {
	ID     string `json:"id"`
	Keep   bool   `json:"keep"`
	Reason string `json:"reason"`
	// Partial is Manifest.Partial of a complete backup.
	Partial bool `json:"partial,omitempty"`
}

// decide applies the rules to backups, which are sorted oldest first. The highest id always stays,
// so Create never uses an id again.
func (o PruneOptions) decide(backups []Manifest) []Decision {
	all := make([]Decision, len(backups))
	seen := make(map[string]int)           // complete backups, by series
	whole := make(map[string]int)          // those that are known to lack nothing
	maybeWhole := make(map[string]int)     // those that are not known to lack anything
	needsBase := make(map[string]bool)     // by cluster
	lacking := make(map[string]*fallbacks) // by series
	for i, m := range slices.Backward(backups) {
		series := m.series()
		if m.Complete() && seen[series] == 0 {
			lacking[series] = newFallbacks(&m)
		}
		isFallback := m.Complete() && lacking[series].add(&m)
		d := Decision{ID: m.ID, Keep: true, Partial: m.Complete() && m.Partial()}
		switch {
		case !m.Complete() && i == len(backups)-1:
			d.Reason = "running or resumable"
		case !m.Complete() && o.Now.Sub(backups[i+1].Created) < o.AbandonedAfter:
			d.Reason = "possibly still running"
		case !m.Complete() && !o.inUse[m.ID]:
			d.Keep, d.Reason = false, "abandoned"
		case !m.Complete():
			d.Reason = "running"
		case seen[series] == 0:
			d.Reason = "newest of its cluster and topics"
		case seen[series] < o.KeepLast:
			d.Reason = "within the count"
		case o.KeepWithin > 0 && o.Now.Sub(m.Created) <= o.KeepWithin:
			d.Reason = "within the age"
		case m.Whole() && whole[series] == 0:
			d.Reason = "newest that lacks nothing"
		case m.Whole() && whole[series] < o.KeepLast, !m.Partial() && maybeWhole[series] < max(o.KeepLast, 1):
			d.Reason = "within the count of whole backups"
		case isFallback:
			d.Reason = "has what newer ones lack"
		case o.inUse[m.ID]:
			d.Reason = "in use"
		case needsBase[m.ClusterID]:
			d.Reason = "needed by an incomplete backup"
		default:
			d.Keep, d.Reason = false, "expired"
		}
		if m.Complete() {
			seen[series]++
			if m.Whole() {
				whole[series]++
			}
			if !m.Partial() {
				maybeWhole[series]++
			}
			needsBase[m.ClusterID] = false
		} else if d.Keep && len(m.Missing) > 0 {
			needsBase[m.ClusterID] = true
		}
		all[i] = d
	}
	return all
}

// mayRun reports whether a command may be working on a plan. A plan that was written without a lock
// counts as one, until it is old and the space is needed.
func (o PruneOptions) mayRun(plan *Manifest) bool {
	if o.inUse[plan.ID] {
		return true
	}
	return (!plan.Locked || o.inUse == nil) && (!o.full || o.isFresh(plan))
}

func (o PruneOptions) isFresh(plan *Manifest) bool { return o.Now.Sub(plan.Created) < o.AbandonedAfter }

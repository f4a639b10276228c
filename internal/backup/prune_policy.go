package backup

import (
	"fmt"
	"slices"
	"time"
)

// DefaultAbandonedAfter is the command's default for PruneOptions.AbandonedAfter.
const DefaultAbandonedAfter = 24 * time.Hour

// PruneOptions say which backups stay. One rule that keeps a backup is enough.
type PruneOptions struct {
	// KeepLast is how many complete backups stay for each cluster and selection of topics. The
	// newest one always does.
	KeepLast int
	// KeepWithin keeps the complete backups that began at most this long before Now.
	KeepWithin time.Duration
	// AbandonedAfter is how long an incomplete backup may still run after the next one began.
	AbandonedAfter time.Duration
	Now            time.Time
	DryRun         bool
}

// Decision is what Prune does with a backup.
type Decision struct {
	ID     string `json:"id"`
	Keep   bool   `json:"keep"`
	Reason string `json:"reason"`
}

// decide applies the rules to backups, which are sorted oldest first. The highest id always stays,
// so Create never uses an id again.
func (o PruneOptions) decide(backups []Manifest) []Decision {
	all := make([]Decision, len(backups))
	seen := make(map[string]int)       // complete backups, by series
	hasWhole := make(map[string]bool)  // by series: a newer backup lacks nothing
	needsBase := make(map[string]bool) // by cluster
	for i, m := range slices.Backward(backups) {
		series := fmt.Sprintf("%q %q %t %t", m.ClusterID, slices.Sorted(slices.Values(m.Selection)), m.NoGroups, m.Security != nil)
		whole := len(m.Missing)+len(m.LeftOut) == 0
		d := Decision{ID: m.ID, Keep: true}
		switch {
		case !m.Complete() && i == len(backups)-1:
			d.Reason = "running or resumable"
		case !m.Complete() && o.Now.Sub(backups[i+1].Created) < o.AbandonedAfter:
			d.Reason = "possibly still running"
		case !m.Complete():
			d.Keep, d.Reason = false, "abandoned"
		case seen[series] == 0:
			d.Reason = "newest of its cluster and topics"
		case seen[series] < o.KeepLast:
			d.Reason = "within the count"
		case o.KeepWithin > 0 && o.Now.Sub(m.Created) <= o.KeepWithin:
			d.Reason = "within the age"
		case whole && !hasWhole[series]:
			d.Reason = "newest that lacks nothing"
		case needsBase[m.ClusterID]:
			d.Reason = "needed by an incomplete backup"
		default:
			d.Keep, d.Reason = false, "expired"
		}
		if m.Complete() {
			seen[series]++
			hasWhole[series] = hasWhole[series] || whole
			needsBase[m.ClusterID] = false
		} else if d.Keep && len(m.Missing) > 0 {
			needsBase[m.ClusterID] = true
		}
		all[i] = d
	}
	return all
}

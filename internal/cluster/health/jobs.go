package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/jobs"
)

// jobProblems makes one finding for each job or mode that any node reports.
func jobProblems(in *Input) (found []Finding) {
	var all []jobs.Problem
	nodes := map[string][]int32{}
	for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
		for _, p := range in.Conditions[id].Jobs {
			all, nodes[p.What] = append(all, p), append(nodes[p.What], id)
		}
	}
	for _, p := range jobs.Merge(all) {
		f := Finding{
			Kind: "job-stalled", Severity: Degraded, Nodes: nodes[p.What], Do: p.Remedy,
			Since: new(in.Now.Add(-time.Duration(p.Seconds) * time.Second).UTC().Truncate(time.Second)),
		}
		if p.Harmless {
			f.Kind, f.Severity = "fallback-active", Info
		}
		if p.Count > len(f.Nodes) {
			p.What += fmt.Sprintf(" (%d cases)", p.Count)
		}
		f.What = fmt.Sprintf("on %s, %s: %s", named(f.Nodes), p.What, p.Cause)
		found = append(found, f)
	}
	return found
}

package health

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/raftsman/raftsman/internal/base/units"
)

// clocks finds the nodes whose clocks are off. If no node knows that its own is, it blames none.
func clocks(in *Input) (found []Finding) {
	span := func(ms int64) string {
		return units.SpanSeconds(math.Abs(float64(ms)) / 1000)
	}
	var disputed int64
	for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
		c, direction := in.Conditions[id], "ahead of"
		if disputed = max(disputed, c.ClocksApartMS); c.ClockAheadMS == 0 {
			continue
		}
		if c.ClockAheadMS < 0 {
			direction = "behind"
		}
		found = append(found, Finding{
			Kind: "node-clock-off", Severity: Degraded, Nodes: []int32{id},
			What: fmt.Sprintf("the clock of node %d is %s %s the cluster's time, which the node uses instead", id, span(c.ClockAheadMS), direction),
			Do:   "fix time synchronisation on that machine (timedatectl status)",
		})
	}
	if len(found) > 0 || disputed == 0 {
		return found
	}
	return []Finding{{
		Kind: "clocks-differ", Severity: Degraded,
		What: fmt.Sprintf("the time is uncertain by %s, because no majority of the nodes' clocks agrees, so retention may be late and timestamps ahead", span(disputed)),
		Do:   "start or decommission the nodes that are down, and check time synchronisation on each machine (timedatectl status); setting a clock forward deletes the records and offsets that have expired by the new time",
	}}
}

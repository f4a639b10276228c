package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/units"
)

// LateErasure describes a write-ahead log that may hold records beyond --wal-max-age.
type LateErasure struct {
	Seconds int64 `json:"seconds"`           // beyond the limit
	Waiting int   `json:"waiting,omitempty"` // open replicas whose old entries no snapshot covers
	Closed  int   `json:"closed,omitempty"`  // closed replicas with old entries
	Stalled bool  `json:"stalled,omitempty"` // released entries are not erased in time
}

// lateErasures finds the nodes on which deleted records may stay readable for too long.
func lateErasures(in *Input) (found []Finding) {
	for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
		e := in.Conditions[id].Erasure
		if e == nil {
			continue
		}
		f := Finding{
			Kind: "wal-erasure-late", Severity: Degraded, Nodes: []int32{id},
			What: fmt.Sprintf("the write-ahead log of node %d exceeds --wal-max-age by %s, and may hold deleted records: ", id, units.Span(time.Duration(e.Seconds)*time.Second)),
		}
		switch {
		case e.Waiting > 0:
			f.What += plural(e.Waiting, "replica") + " cannot apply or snapshot old entries"
			f.Do = "start the nodes that are down, and give this node disk space if it is full"
		case e.Closed > 0 && !e.Stalled:
			f.Severity = Info // a quarantined replica is kept on purpose, with its segments
			f.What += "it keeps the entries of " + plural(e.Closed, "closed replica")
			f.Do = "if no trace may remain, decommission the node and wipe it, which destroys its quarantined records"
		default:
			f.What += "its old files are not erased yet"
			f.Do = "if this lasts, give the log's disk room for one more file, and look for disk errors in the node's log"
		}
		found = append(found, f)
	}
	return found
}

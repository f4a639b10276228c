package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/units"
)

// OpenTransaction is the oldest one in the partitions that a node leads.
type OpenTransaction struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Producer  int64  `json:"producer"`
	Seconds   int64  `json:"seconds"` // for which it has been open
}

// oldTransaction is the default of transaction.max.timeout.ms.
const oldTransaction = 15 * time.Minute

// transactions finds those that hold read_committed consumers back for long.
func transactions(in *Input) (found []Finding) {
	for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
		t := in.Conditions[id].OpenTransaction
		if t == nil || t.Seconds <= int64(oldTransaction.Seconds()) {
			continue
		}
		name := fmt.Sprintf("%s/%d", t.Topic, t.Partition)
		found = append(found, Finding{
			Kind: "transaction-old", Severity: Degraded, Nodes: []int32{id}, Partitions: []string{name},
			What: fmt.Sprintf("a transaction of producer %d has been open in %s for %s, and read_committed consumers wait for it", t.Producer, in.Reader.name(name), units.SpanSeconds(float64(t.Seconds))),
			Do:   "find its id with raftsman txn list --topic " + in.Reader.name(t.Topic) + "; if its producer is gone, abort it, which loses its records and offsets: raftsman txn abort ID",
		})
	}
	return found
}

package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Shares are the problems of share groups in the partitions that a node leads.
type Shares struct {
	Letters []BlockedLetters `json:"letters,omitempty"` // of some groups
	Scarce  int              `json:"scarce,omitempty"`  // partitions that have no room for more delivery state
}

// BlockedLetters are the dead letters of one group that cannot be written.
type BlockedLetters struct {
	Group   string `json:"group"`
	Letters int64  `json:"letters"`
	// The rest describes the source partition that has waited longest.
	Partition string `json:"partition"`
	Seconds   int64  `json:"seconds"`
	Cause     string `json:"cause"`
	Remedy    string `json:"remedy,omitempty"`
}

// Add merges letters of the same group into b, which may be zero.
func (b BlockedLetters) Add(o BlockedLetters) BlockedLetters {
	if b.Letters == 0 || o.Seconds > b.Seconds || o.Seconds == b.Seconds && o.Partition < b.Partition {
		b, o = o, b
	}
	b.Letters += o.Letters
	return b
}

func blockedLetters(in *Input) (found []Finding) {
	sums, nodes := map[string]BlockedLetters{}, map[string][]int32{}
	for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
		if s := in.Conditions[id].Shares; s != nil {
			for _, b := range s.Letters {
				sums[b.Group], nodes[b.Group] = sums[b.Group].Add(b), append(nodes[b.Group], id)
			}
		}
	}
	for _, group := range slices.Sorted(maps.Keys(sums)) {
		b := sums[group]
		found = append(found, Finding{
			Kind: "dead-letters-blocked", Severity: Degraded, Nodes: nodes[group],
			Since: new(in.Now.Add(-time.Duration(b.Seconds) * time.Second).UTC().Truncate(time.Second)),
			What:  fmt.Sprintf("share group %q cannot write %s, the oldest from %s: %s", group, plural(int(b.Letters), "dead letter"), b.Partition, b.Cause),
			Do:    cmp.Or(b.Remedy, "correct that cause") + "; until then the letters wait, and the group stalls once its window is full",
		})
	}
	return found
}

func scarceShares(in *Input) []Finding {
	var nodes []int32
	var partitions int
	for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
		if s := in.Conditions[id].Shares; s != nil && s.Scarce > 0 {
			nodes, partitions = append(nodes, id), partitions+s.Scarce
		}
	}
	if partitions == 0 {
		return nil
	}
	return []Finding{{
		Kind: "share-state-full", Severity: Degraded, Nodes: nodes,
		What: fmt.Sprintf("share groups get new records one at a time in %s on %s, because their state has reached the node's budget or 16 MiB in a shard",
			plural(partitions, "partition"), named(nodes)),
		Do: "raise --max-share-memory, lower share.partition.max.record.locks, or delete unused share groups, which loses their progress",
	}}
}

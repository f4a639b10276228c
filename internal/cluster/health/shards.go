package health

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// splitLate is when a split should long have ended.
const splitLate = 2 * time.Minute

// splits finds the splits and merges that have not ended.
func splits(in *Input) (found []Finding) {
	for _, shard := range slices.Sorted(maps.Keys(in.View.Shards)) {
		split := in.View.Shards[shard].Split
		if split == nil {
			continue
		}
		f := Finding{Kind: "shard-splitting", Severity: Info, Since: &split.At, Do: "nothing; it takes a few seconds"}
		for _, m := range split.Partitions {
			f.Partitions = append(f.Partitions, m.TP().String())
		}
		f.What = fmt.Sprintf("shard %d is taking %s over from %s (%s)", shard, plural(len(f.Partitions), "partition"), in.Reader.Text(split.Origin(), false), in.Reader.some(f.Partitions))
		if in.Now.Sub(split.At) > splitLate {
			f.Kind, f.Severity = "shard-split-stuck", Degraded
			f.What += "; until that ends, these raft groups are not repaired or moved"
			f.Do = "resolve the other findings, and check the logs of its nodes; if most of them are permanently lost" + recoverRemedy + " " + in.Reader.name(f.Partitions[0])
		}
		found = append(found, f)
	}
	return found
}

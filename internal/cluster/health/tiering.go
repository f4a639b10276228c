package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// storeIdentities finds nodes that have no store, or not the cluster's. While no topic is tiered that is
// only information: a rolling restart may be adding the flag.
func storeIdentities(in *Input) (found []Finding) {
	var without, unusable []int32
	var cause string
	anyStore, severity := false, Info
	for _, n := range in.Nodes {
		switch {
		case !n.Alive || !n.Registered || n.Wish == cluster.WishDecommissioned:
		case n.StoreID == "" && n.StoreError == "":
			without = append(without, n.Node.Node)
		case n.StoreID == "" && n.StoreError != cluster.ErrStorePending.Error():
			anyStore, unusable, cause = true, append(unusable, n.Node.Node), cmp.Or(cause, n.StoreError)
		default:
			anyStore = true
		}
	}
	for _, t := range in.View.Topics.All() {
		if in.View.IsTiered(t) {
			anyStore, severity = true, Degraded
			break
		}
	}
	if anyStore && len(without) > 0 {
		found = append(found, Finding{
			Kind: "tiered-store-missing", Severity: severity, Nodes: without,
			What: fmt.Sprintf("tiered storage is not configured on %s, which can neither upload nor read remote records", named(without)),
			Do:   "restart these nodes with the cluster's --tiered-storage",
		})
	}
	if len(unusable) > 0 {
		found = append(found, Finding{
			Kind: "tiered-store-unusable", Severity: severity, Nodes: unusable,
			What: fmt.Sprintf("%s cannot use tiered storage: %s", named(unusable), cause),
			Do:   "correct that cause; the nodes keep trying, and only a changed flag or environment needs a restart",
		})
	}
	return found
}

// earlyEvictions finds the tiered partitions whose local retention yields to a disk that is filling up.
func earlyEvictions(in *Input) []Finding {
	var g group
	tiered := map[string]bool{}
	for i := range in.Partitions {
		p := &in.Partitions[i]
		for _, id := range p.Replicas {
			if !in.Conditions[id].ScarceSpace {
				continue
			}
			if _, known := tiered[p.Topic]; !known {
				tiered[p.Topic] = in.View.IsTiered(in.View.Topics.Get(p.Topic))
			}
			if tiered[p.Topic] {
				g.nodes, g.partitions = append(g.nodes, id), append(g.partitions, p)
			}
		}
	}
	if len(g.nodes) == 0 {
		return nil
	}
	g.nodes, g.partitions = slices.Compact(slices.Sorted(slices.Values(g.nodes))), slices.Compact(g.partitions)
	return []Finding{{
		Kind: "tiered-evicting-early", Severity: Info, Nodes: g.nodes, Partitions: g.names(),
		What: fmt.Sprintf("disk space is scarce on %s, so segments of %s (%s) are uploaded and evicted early on all replicas, regardless of local retention",
			named(g.nodes), g.count(), in.Reader.some(g.names())),
		Do: "if this lasts, grow the disk, add a node, or find what fills it; until then objects are small, and more reads go to the store",
	}}
}

package health

import (
	"cmp"
	"fmt"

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

package health

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/cluster"
)

// storeClone reports that the store has had the sign of another cluster with this one's id.
func storeClone(in *Input) []Finding {
	signs := in.View.StoreSigns
	if signs.Foreign == "" {
		return nil
	}
	what := "a clone of this cluster, or its original, has used the same tiered storage, so nothing is deleted from the store"
	if signs.ForeignWriter != "" {
		what += fmt.Sprintf("; its sign says %q", signs.ForeignWriter)
	}
	return []Finding{{
		Kind: "tiered-store-contested", Severity: Degraded, What: what,
		Do: "stop one cluster for good, or give it its own copy of the store; then claim the store, which deletes the objects of all topics and records " +
			"that were deleted or have expired in this cluster, even if they are the other cluster's only copy: " +
			fmt.Sprintf("etcdctl put %s%s %s", in.Base, cluster.KeyStoreClaim, signs.Foreign),
	}}
}

package health

import (
	"fmt"
	"maps"
	"slices"
)

// EtcdFault is an etcd member that a node does not use, while another member works.
type EtcdFault struct {
	Member string `json:"member"`
	Why    string `json:"why"`
	Down   bool   `json:"down,omitempty"` // the node has no connection to it
}

// etcdFaults has a finding for each such member. Its Nodes stay empty, because those that report it are well.
func etcdFaults(in *Input) (found []Finding) {
	faults, nodes := make(map[string]EtcdFault), make(map[string][]int32)
	for _, id := range slices.Sorted(maps.Keys(in.Conditions)) {
		for _, f := range in.Conditions[id].EtcdFaults {
			if first, known := faults[f.Member]; !known || first.Down && !f.Down {
				faults[f.Member] = f
			}
			nodes[f.Member] = append(nodes[f.Member], id)
		}
	}
	for _, member := range slices.Sorted(maps.Keys(faults)) {
		f, by := faults[member], named(slices.Compact(nodes[member]))
		if f.Down {
			found = append(found, Finding{
				Kind: "etcd-member-down", Severity: Info,
				What: fmt.Sprintf("%s cannot connect to the etcd member at %s, and other members serve instead: %s", by, member, f.Why),
				Do:   "start that member or check the route to it before you stop another: etcdctl endpoint health --cluster; if it was replaced, update --etcd-endpoints",
			})
			continue
		}
		found = append(found, Finding{
			Kind: "etcd-member-failing", Severity: Degraded,
			What: fmt.Sprintf("the etcd member at %s was set aside by %s, because %s", member, by, f.Why),
			Do:   "check that member's log, its disk and its links to the other members before you stop another: etcdctl endpoint status --cluster",
		})
	}
	return found
}

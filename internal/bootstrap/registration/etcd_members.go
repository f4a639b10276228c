package registration

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// RetiredMembers is EtcdMembers of a view. met are the last known registrations.
func RetiredMembers(v *cluster.View, met []cluster.Node, self cluster.Node) (leave bool, retired []string) {
	emptied := emptiedNodes(v)
	kept := make(map[string]bool) // by nodes that serve on, whatever they were called before
	for _, n := range append(slices.Clip(met), self) {
		switch {
		case n.Node == self.Node && n.EtcdMember != self.EtcdMember:
			continue // what it was before
		case v.Wishes[n.Node].State != cluster.WishDecommissioned:
			kept[n.EtcdMember] = true
		case emptied[n.Node] && n.EtcdMember != "" && !slices.Contains(retired, n.EtcdMember):
			retired = append(retired, n.EtcdMember)
		}
	}
	retired = slices.DeleteFunc(retired, func(name string) bool { return kept[name] })
	return v.Wishes[self.Node].State == cluster.WishDecommissioned, retired
}

// DeniedMembers returns the etcd members of the other nodes that are denied. A denied node cannot
// have another node's member removed by registering its name.
func DeniedMembers(met []cluster.Node, self cluster.Node, denied func(node int32) bool) (members []string) {
	kept := map[string]bool{"": true, self.EtcdMember: true}
	for _, n := range met {
		if n.Node != self.Node && denied(n.Node) {
			members = append(members, n.EtcdMember)
		} else {
			kept[n.EtcdMember] = true
		}
	}
	return slices.DeleteFunc(members, func(name string) bool { return kept[name] })
}

// emptiedNodes are the decommissioned ones that no assignment names any more.
func emptiedNodes(v *cluster.View) map[int32]bool {
	emptied := make(map[int32]bool)
	for node, w := range v.Wishes {
		if w.State == cluster.WishDecommissioned && v.Assignments.ReplicasOn(node) == 0 {
			emptied[node] = true
		}
	}
	return emptied
}

// RetiredNodes are those of them that are not registered: nothing is expected of
// them.
func RetiredNodes(v *cluster.View) map[int32]bool {
	retired := emptiedNodes(v)
	for node := range v.Nodes {
		delete(retired, node)
	}
	return retired
}

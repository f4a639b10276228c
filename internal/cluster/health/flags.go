package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// differingFlags finds the flags that should be the same on all nodes, and are not. That is only Info, because
// every rolling change of a flag passes through it.
func differingFlags(in *Input) (found []Finding) {
	flags := make(map[string]map[string][]int32) // nodes by flag and value
	for _, n := range in.Nodes {
		if !n.Alive && !n.Registered && n.Replicas == 0 {
			continue
		}
		for flag, value := range n.Flags {
			if flags[flag] == nil {
				flags[flag] = make(map[string][]int32)
			}
			flags[flag][value] = append(flags[flag][value], n.Node.Node)
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(flags)) {
		if len(flags[flag]) < 2 {
			continue
		}
		f := Finding{Kind: "flags-differ", Severity: Info, Do: "unless a rolling restart is changing it, give all nodes the same value"}
		var values []string
		for _, value := range slices.Sorted(maps.Keys(flags[flag])) {
			values = append(values, fmt.Sprintf("%s on %s", value, named(flags[flag][value])))
			f.Nodes = append(f.Nodes, flags[flag][value]...)
		}
		slices.Sort(f.Nodes)
		if f.What = fmt.Sprintf("--%s differs: it is %s", flag, some(values)); slices.Contains(cluster.RetentionFlags, flag) {
			f.What += "; the longest applies, and 0 is forever"
		}
		found = append(found, f)
	}
	return found
}

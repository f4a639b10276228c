package health

import (
	"fmt"
	"maps"
	"slices"
)

// unfinishedSwitches reports both sides of a switch, because either may be the only one that an operator watches.
func unfinishedSwitches(in *Input) (found []Finding) {
	for _, name := range slices.Sorted(maps.Keys(in.View.Mirrors)) {
		f := Finding{Kind: "mirror-switching", Severity: Degraded, Keys: []string{in.Base + "mirrors/" + name}}
		switch m := in.View.Mirrors[name]; {
		case m.Switching():
			f.What = fmt.Sprintf("the switch of mirror %s is unfinished, so both clusters may be read-only", name)
			f.Do = fmt.Sprintf("run raftsman mirror switch %s again, with --cancel to undo it; if the source is lost, raftsman mirror promote %[1]s --force loses what was not copied", name)
		case m.Sealing():
			f.What = fmt.Sprintf("the topics of mirror %s are sealed for a switch, and take no writes", name)
			f.Do = fmt.Sprintf("on the other cluster, run raftsman mirror switch %s again, with --cancel to undo it; "+
				"only if that cluster is lost, run raftsman mirror promote %s --force here, which loses any records that it has taken since", m.Switch.Peer, name)
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}

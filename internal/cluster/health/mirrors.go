package health

import (
	"fmt"
	"maps"
	"slices"
)

func pausedMirrors(in *Input) (found []Finding) {
	for _, name := range slices.Sorted(maps.Keys(in.View.Mirrors)) {
		if m := in.View.Mirrors[name]; m.Paused && !m.Promoted {
			found = append(found, Finding{
				Kind: "mirror-paused", Severity: Degraded, Keys: []string{in.Base + "mirrors/" + name},
				What: fmt.Sprintf("mirror %s is paused, and copies nothing", name),
				Do:   "before the source's retention removes records, run raftsman mirror resume " + name,
			})
		}
	}
	return found
}

//go:build simulation

package simulation

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/pkg/node"
)

const flagSeam = "flag"

// deletingFlags give each flag that decides about data the value that deletes most.
var deletingFlags = map[string]func(*node.Config){
	"offsets-retention": func(cfg *node.Config) {
		cfg.Groups.OffsetsRetention, cfg.Groups.OffsetsRetentionCheck = time.Second, time.Second
	},
}

func flagFaults() []fault {
	faults := combine(flagSeam, []string{""}, slices.Sorted(maps.Keys(deletingFlags)), effect{"differs", errors.New("differs")})
	for i := range faults {
		faults[i].fromStart = true
	}
	return faults
}

func (m *member) passFlags(cfg *node.Config) {
	for _, name := range slices.Sorted(maps.Keys(deletingFlags)) {
		if m.hit(operation{flagSeam, "", name}) != nil {
			deletingFlags[name](cfg)
		}
	}
}

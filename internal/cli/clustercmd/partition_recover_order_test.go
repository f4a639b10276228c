package clustercmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/admin"
)

func TestRecoveryPrefersACopyFromAfterARecopy(t *testing.T) {
	r := recoverResult{Survivors: []admin.SurvivorState{{Node: 1, HighWatermark: 600}, {Node: 2, HighWatermark: 110, Recopies: 1}}}
	slices.SortFunc(r.Survivors, bestFirst)
	var shown strings.Builder
	if r.table(&shown); r.Survivors[0].Node != 2 || strings.Count(shown.String(), "missed a mirror recopy") != 1 {
		t.Errorf("node 2 should come first, with the reason:\n%s", &shown)
	}
}

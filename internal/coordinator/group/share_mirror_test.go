package group

import (
	"testing"

	"github.com/raftsman/raftsman/internal/model/share"
)

// A partition refuses a reset while letters wait, so the start offset would stop following.
func TestMirrorOnlyAdvancesWhileLettersWait(t *testing.T) {
	req := MirrorCommit{Finished: []share.Finished{share.Below(5)}, Reopens: []bool{false}}
	for archiving, want := range map[bool]share.Op{false: share.Reset, true: share.Advance} {
		p := SharePartition{Start: 5, Finished: req.Finished[0], Result: ShareResult{Found: true, Start: 1, Finished: share.Below(1), Archiving: archiving}}
		if got, _ := new(ledger).planMirrored(req, []SharePartition{p}, nil, new(MirrorResponse)); len(got) != 1 || got[0].Op != want {
			t.Errorf("archiving %t: got %+v, want operation %d", archiving, got, want)
		}
	}
}

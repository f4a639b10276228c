package integrity

import (
	"context"
	"testing"

	"github.com/raftsman/raftsman/internal/replica/tiering"
)

func TestOnlyReplicasGetTheFullTimeToProbe(t *testing.T) {
	results := probeAll(t.Context(), []int32{2, 3}, 1, func(ctx context.Context, node int32) tiering.ProbeResult {
		if _, limited := ctx.Deadline(); limited != (node == 3) {
			t.Errorf("node %d has its own deadline: %v", node, limited)
		}
		return tiering.ProbeResult{Node: node}
	})
	if results[0].Node != 2 || results[1].Node != 3 {
		t.Errorf("got %+v", results)
	}
}

package integrity

import (
	"testing"

	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestOnlyNodesWithoutAReplicaAreLeftOutOfAVote(t *testing.T) {
	replicaFails, otherFails := tiering.ProbeResult{Node: 2, Error: "timeout"}, tiering.ProbeResult{Node: 4, Error: "timeout"}
	otherMisses, otherFinds := tiering.ProbeResult{Node: 5, Error: "no such object", Missing: true}, tiering.ProbeResult{Node: 6, Stored: 40}
	got := votes([]tiering.ProbeResult{replicaFails, otherFails, otherMisses, otherFinds}, []int32{2, 3}, 8)
	expect.That(got).Is(t, []tiering.ProbeResult{replicaFails, otherMisses, otherFinds, {Node: 3, Stored: 8, Error: "it is down"}})
}

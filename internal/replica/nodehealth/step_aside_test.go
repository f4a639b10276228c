package nodehealth

import (
	"testing"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestHalfOfTheNodesKeepServing(t *testing.T) {
	const down = 3
	f := func(want bool, peers ...health.Condition) {
		t.Helper()
		byID := map[int32]health.Condition{}
		for i, c := range peers {
			byID[int32(i)] = c
		}
		expect.That(othersSuffice(byID, func(node int32) bool { return node != down })).Is(t, want)
	}
	var fit, full health.Condition
	full.SetSpace(health.Space{Level: diskspace.Full})
	full.NotReady = true
	unfit := health.Condition{Problems: []jobs.Problem{{Kind: *jobs.Outdated}}}

	f(false)
	f(true, fit)
	f(true, full)
	f(false, health.Condition{NotReady: true}, health.Condition{CutOff: true})
	f(false, fit, unfit)
	f(true, fit, fit, unfit)
	f(false, unfit, unfit, fit, fit)
	f(false, unfit, health.Condition{NotReady: true}, fit, fit) // the last one is down
}

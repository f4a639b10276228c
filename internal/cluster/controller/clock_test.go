package controller

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestExpiryUsesTheClustersTime(t *testing.T) {
	ended := time.Unix(1e9, 0)
	late := ended.Add(2 * TombstoneLife)
	view := &cluster.View{
		Deleted: map[string]cluster.Tombstone{"id": {Topic: "t", Deleted: ended}},
		Ops:     map[string]cluster.Op{"op": {State: cluster.OpDone, Created: &ended, Finished: &ended}},
	}
	for reached, want := range map[time.Time]int{ended: 0, late: 1} {
		facts := Facts{Now: late, Reached: reached, ClusterNow: late}
		o := operator{world: &world{view: view, facts: facts}, ids: []string{"op"}, ops: view.Ops}
		o.write()
		expect.That(len(o.changes), len(new(term).forget(view, facts.reached()))).Is(t, want, want)
	}
}

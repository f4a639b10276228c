package controller

import (
	"fmt"
	"testing"
)

// Later decisions of a plan rely on the totals that earlier ones leave.
func TestTotalsFollowThePlan(t *testing.T) {
	totals := func(w *world) (all string) {
		for _, n := range w.order {
			all += fmt.Sprintf("node %d: %d replicas, %d preferred, %d bytes, %d in its rack\n", n.id, n.replicas, n.leads, n.bytes, n.rack.replicas)
		}
		return all
	}
	for _, c := range []struct {
		script  string
		planner func(*world)
	}{
		{"topic u id=u partitions=7 rf=2", place},
		{"topic u id=u partitions=7 rf=3", place},
		{"topic u id=u partitions=7 rf=3; drained 234", place},
		{"topic u id=u partitions=3 rf=3 on=1:2:5; drained 234", place},
		{"decommissioned 1", evacuate},
		{"least t=4", enlarge},
		{"move s1 452; transfer t/0 3", operate},
		{"factor t 2; set s1 leader=2 lagging=[1] bytes=7", operate},
		{"", balance},
		{"", balanceLeaders},
		{"set s1 headless", balanceLeaders},
	} {
		s := newScene(t, "nodes aabbc; facts shardspernode=1; solo t 123 n=3 bytes=100; shard t 123 n=2 bytes=7;"+c.script)
		w := newWorld(&s.View, s.facts)
		w.ids = newIDs(w)
		c.planner(w)
		changed := s.commit(w.changes)
		s.tell()
		if got, want := totals(w), totals(newWorld(&s.View, s.facts)); got != want || !changed {
			t.Errorf("%v leaves\n%swant\n%s", w.changes, got, want)
		}
	}
}

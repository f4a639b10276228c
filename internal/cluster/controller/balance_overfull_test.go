package controller

import "testing"

func TestMoveUnopened(t *testing.T) {
	const closed = "report lagging=t/0:3,t/1:3,t/2:3,t/3:3"
	for _, c := range []struct {
		name        string
		limit, want int
		script      []string
	}{
		{"until the rest opens", 1, 2, []string{closed}},
		{"the node opens all", 2, 0, []string{closed}},
		{"in sync", 1, 0, []string{"report"}},
		{"paused", 1, 0, []string{closed, "paused"}},
		{"one move at a time", 1, 1, []string{closed, "options moves=1"}},
		{"no majority in sync", 1, 1, []string{closed + ",t/0:2,t/1:2,t/2:2"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newModel()
			setup := []string{"options", "node 1 rack=a", "node 2 rack=b", "node 3 rack=c", "topic t id=T partitions=4 rf=3", "run", "node 4 rack=a"}
			for _, line := range append(setup, c.script...) {
				m.do(t, line)
			}
			small := m.Nodes[3]
			small.MaxReplicas = c.limit
			m.Nodes[3] = small
			plan := m.do(t, "run")
			if replicas, _ := m.counts(); 4-replicas[3] != c.want {
				t.Errorf("%d replicas left node 3, want %d:\n%s", 4-replicas[3], c.want, plan)
			}
		})
	}
}

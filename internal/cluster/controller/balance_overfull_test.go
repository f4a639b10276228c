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
		{"chosen nodes", 1, 0, []string{"topic t id=T partitions=4 rf=3 on=1:2:3,1:2:3,1:2:3,1:2:3", closed}},
		{"no majority in sync", 1, 1, []string{closed + ",t/0:2,t/1:2,t/2:2"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newModel()
			setup := []string{"options", "node 1 rack=a", "node 2 rack=b", "node 3 rack=c", "topic t id=T partitions=4 rf=3", "run", "node 4 rack=a"}
			for _, line := range append(setup, c.script...) {
				m.do(t, line)
			}
			m.setLimit(3, c.limit)
			plan := m.do(t, "run")
			if replicas, _ := m.counts(); 4-replicas[3] != c.want {
				t.Errorf("%d replicas left node 3, want %d:\n%s", 4-replicas[3], c.want, plan)
			}
		})
	}
}

func TestUnopenedShardIsSplitToFit(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("topic t id=t partitions=120 rf=3")
	m.settle()
	m.setLimit(3, 56)
	m.lagging = []int32{3}
	m.addNodes("a/9")
	for range 2 {
		m.settle()
		m.say("wait 60") // a split waits a while for replicas that lag
	}
	if replicas, _ := m.counts(); replicas[3] > 112 || replicas[4] > 9 {
		t.Errorf("replicas by node after one split: %v", replicas)
	}
}

func TestUnopenedReplicasOfOneRaftGroupMoveInTurn(t *testing.T) {
	m := newShardModel(t, 5)
	m.say("topic t id=t partitions=3 rf=5")
	m.settle()
	m.setLimit(4, 1)
	m.setLimit(5, 1)
	m.lagging = []int32{4, 5}
	m.addNodes("a/0 a/0")
	m.settle() // fails if one plan changes a raft group twice
	if replicas, _ := m.counts(); replicas[4] > 2 || replicas[5] > 2 {
		t.Errorf("replicas by node: %v", replicas)
	}
}

func (m *model) setLimit(id int32, replicas int) {
	n := m.Nodes[id]
	n.MaxReplicas = replicas
	m.Nodes[id] = n
}

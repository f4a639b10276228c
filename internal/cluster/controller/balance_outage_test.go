package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func balancedSim(t *testing.T, opts Options, nodes int32, partitions int) *sim {
	s := newSim(t, 1, opts)
	for id := range nodes {
		s.join(id+1, "")
	}
	s.do(t, fmt.Sprintf("topic t id=T partitions=%d rf=3", partitions))
	s.settleAll(100)
	return s
}

func TestBalancingWithANodeDown(t *testing.T) {
	s := balancedSim(t, Options{Moves: 8, RebuildDelay: -1}, 5, 100)
	degraded := map[cluster.TopicPartition]int64{}
	for tp, a := range s.Assignments.All() {
		if hasNode(a.Replicas, 5) {
			degraded[tp] = a.Generation
		}
	}
	s.die(5)
	s.join(6, "")
	if s.settleAll(10); s.moves != 0 {
		t.Fatalf("%d moves while the node may be restarting", s.moves)
	}
	if nap := (&term{opts: s.opts, away: s.away}).nap(&s.View, s.now); nap > restartGrace {
		t.Errorf("the controller sleeps for %s", nap)
	}
	s.now = s.now.Add(restartGrace)
	if s.settleAll(500); s.moves < 35 {
		t.Errorf("%d moves while the node is down, want about 40", s.moves)
	}
	for tp, generation := range degraded {
		if s.Assignments.Get(tp).Generation != generation {
			t.Errorf("%s was changed with a replica down", tp)
		}
	}
	s.join(5, "")
	if s.settleAll(500); s.moves != 50 {
		t.Errorf("%d moves in all, want the new node's 50", s.moves)
	}
}

func TestOutageCausesNoExtraMoves(t *testing.T) {
	s := balancedSim(t, Options{Moves: 8, RebuildDelay: -1}, 6, 120)
	outage := func(id int32) {
		s.die(id)
		s.round()
		s.now = s.now.Add(time.Hour)
		s.settleAll(500)
		s.join(id, "")
		s.settleAll(500)
	}
	for id := range int32(6) {
		if outage(id + 1); s.moves != 0 {
			t.Fatalf("%d moves in a slow rolling restart", s.moves)
		}
	}
	s.join(7, "")
	s.join(8, "")
	if outage(1); s.moves != 90 {
		t.Errorf("%d moves, want the new nodes' 90", s.moves)
	}
}

func TestUnrepairablePartitionDoesNotStopBalancing(t *testing.T) {
	s := balancedSim(t, Options{Moves: 8, RebuildDelay: time.Minute}, 4, 40)
	s.do(t, "topic single id=S partitions=4 rf=1")
	s.settleAll(100)
	s.die(4)
	s.round()
	s.now = s.now.Add(restartGrace)
	s.settleAll(500)
	s.join(5, "")
	s.settleAll(500)
	if replicas, _ := s.counts(); replicas[4] != 1 || replicas[5] < 30 {
		t.Errorf("replicas by node: %v", replicas)
	}
}

func TestMovesGrowWithTheCluster(t *testing.T) {
	check := func(scale bool, joining int32, want int) {
		t.Helper()
		s := balancedSim(t, Options{Moves: DefaultMoves, ScaleMoves: scale}, 10, 100)
		for id := range joining {
			s.join(11+id, "")
		}
		s.round()
		if s.round(); s.moves != want {
			t.Errorf("%d replicas move at once, want %d", s.moves, want)
		}
	}
	check(true, 10, 40)
	check(true, 1, DefaultMoves)
	check(false, 10, DefaultMoves)
}

func TestRebuildDoesNotWaitForBalancing(t *testing.T) {
	for _, scale := range []bool{false, true} {
		s := balancedSim(t, Options{Moves: DefaultMoves, ScaleMoves: scale, RebuildDelay: 2 * restartGrace}, 10, 100)
		s.die(10)
		s.join(11, "")
		s.round()
		s.now = s.now.Add(restartGrace)
		for s.round() { // no move finishes
		}
		balancing := s.moves
		s.now = s.now.Add(restartGrace)
		if s.round(); balancing == 0 || s.moves-balancing < DefaultMoves/2 {
			t.Errorf("scaled limit %t: %d rebuilds start beside %d moves of the balancer", scale, s.moves-balancing, balancing)
		}
	}
}

func TestBalancingLeavesRoomForTheRebuild(t *testing.T) {
	m := newShardModel(t, 0)
	m.say("options delay=600")
	m.addNodes("a/92 a/92 a/92 a/92")
	m.say("topic a id=a partitions=120 rf=3")
	m.settle()
	m.addNodes("a/46 a/46")
	m.say("away 4")
	for range 2 {
		m.say("wait 300")
		m.settle()
	}
	if replicas, _ := m.counts(); replicas[4] != 0 {
		t.Errorf("not all replicas of node 4 were rebuilt: %v", replicas)
	}
}

func TestBalancingLeavesDiskSpaceForTheRebuild(t *testing.T) {
	for room, wantMoves := range map[int64]bool{90 << 20: false, 200 << 20: true} { // node 4 holds 90 MiB
		m := newShardModel(t, 4)
		m.say("options delay=600")
		m.say("topic a id=a partitions=120 rf=3")
		m.settle()
		m.say("node 5")
		joined := m.Nodes[5]
		joined.Room = room
		m.Nodes[5] = joined
		m.say("away 4")
		m.say("wait 300")
		m.tell()
		w := newWorld(&m.View, m.facts)
		w.ids, w.nodes[4].bytes = newIDs(w), 90<<20
		for _, g := range w.groups {
			g.bytes = int64(g.weight()) << 20
		}
		if balance(w); len(w.changes) > 0 != wantMoves {
			t.Errorf("with room for %d bytes: %v", room, w.changes)
		}
	}
}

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

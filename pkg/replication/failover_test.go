package replication

import (
	"fmt"
	"testing"
	"time"
)

func TestChoose(t *testing.T) {
	now := time.Now()
	fresh := func(term, index uint64) report { return report{7, term, index, now, 0} }
	old := report{9, 9, 9, now.Add(-2 * reportTTL), 0}
	former := report{6, 9, 9, now, 0} // from before the lost leader's term
	for name, c := range map[string]struct {
		voters  []uint64
		reports map[uint64]report
		want    uint64
	}{
		"one of three is no majority":               {[]uint64{1, 2, 3}, map[uint64]report{2: fresh(1, 5)}, 0},
		"the longer log":                            {[]uint64{1, 2, 3}, map[uint64]report{2: fresh(1, 5), 3: fresh(1, 6)}, 3},
		"a later term beats a longer log":           {[]uint64{1, 2, 3}, map[uint64]report{2: fresh(2, 5), 3: fresh(1, 6)}, 2},
		"a tie goes to the first":                   {[]uint64{3, 2, 1}, map[uint64]report{2: fresh(1, 5), 3: fresh(1, 5)}, 3},
		"an old report does not count":              {[]uint64{1, 2, 3}, map[uint64]report{2: fresh(1, 5), 3: old}, 0},
		"nor one from before the lost leader":       {[]uint64{1, 2, 3}, map[uint64]report{2: fresh(1, 5), 3: former}, 0},
		"three of five":                             {[]uint64{1, 2, 3, 4, 5}, map[uint64]report{2: fresh(1, 5), 3: fresh(1, 5), 5: fresh(1, 7)}, 5},
		"two of four is no majority":                {[]uint64{1, 2, 3, 4}, map[uint64]report{2: fresh(1, 5), 4: fresh(1, 7)}, 0},
		"who is no voter does not count":            {[]uint64{1, 2, 3}, map[uint64]report{2: fresh(1, 5), 4: fresh(1, 9)}, 0},
		"the other of two can't be elected":         {[]uint64{1, 2}, map[uint64]report{2: fresh(1, 5)}, 0},
		"a single voter decides by itself":          {[]uint64{2}, map[uint64]report{2: fresh(1, 5)}, 2},
		"the former leader may be the one":          {[]uint64{1, 2, 3}, map[uint64]report{1: fresh(1, 9), 2: fresh(1, 5)}, 1},
		"nor one whose disk is full":                {[]uint64{1, 2, 3}, map[uint64]report{2: fresh(1, 5), 3: fresh(0, 0)}, 0},
		"the others do without it":                  {[]uint64{1, 2, 3}, map[uint64]report{1: fresh(0, 0), 2: fresh(1, 5), 3: fresh(1, 5)}, 2},
		"no voters are known, nobody is to be sent": {nil, map[uint64]report{1: fresh(1, 9)}, 0},
	} {
		if got := choose(c.voters, c.reports, 7, now); got.replica != c.want {
			t.Errorf("%s: got %d, want %d", name, got.replica, c.want)
		}
	}
}

// TestOrphansThatCannotStand: however many there are, they keep no other from it.
func TestOrphansThatCannotStand(t *testing.T) {
	h := startHosts(t, StoreWAL, 1)
	h.open(1, 1)
	g := h.group[1]
	eventually(t, "leader", func() bool { return g.Status().Leading && !g.standing.Load() }) // else it stands by itself
	now := time.Now()
	f, lost := newFailover(h.up[1]), leadership{term: g.Status().Term}
	for replica := range uint64(2 * standsAtOnce) {
		f.orphans[100+replica] = &orphan{g: g, lost: lost, again: now.Add(time.Hour)}
	}
	able := &orphan{g: g, lost: lost}
	f.orphans[g.replica] = able
	f.store(g.replica, g.replica, report{term: lost.term, logTerm: lost.term, logLast: g.LastIndex(), at: now})
	f.elect(now)
	if able.tries != 1 {
		t.Errorf("the one that can has stood %d times", able.tries)
	}
}

// TestNodeThatReachesNobody: others reach it, and it does not reach them. It can't be
// elected, and does not keep the one from it that can.
func TestNodeThatReachesNobody(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		s := newStorm(t, 1, 3, 1, true)
		s.slow = 30 * time.Second // the other one hears no reports: raft's own timers have it stand
		defer s.end()
		for id := int32(1); id <= 3; id++ {
			s.start(id)
		}
		s.within(healLimit, nil, s.led)
		s.stop(3)
		s.net.refuse(1, 2, true)
		s.net.drop(1, 2)
		s.within(5*time.Minute, nil, func() string {
			if s.open[2].Status().Leading {
				return ""
			}
			return fmt.Sprintf("node 2 does not lead; terms %d and %d", s.open[1].raft.CurrentTerm(), s.open[2].raft.CurrentTerm())
		})
	})
}

// Reports from before an election must not make a reopened replica stand against the winner.
func TestClosedReplicaForgetsReports(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 1)
	h.open(1, 1, 2, 3)
	f := h.up[1].failover
	f.store(10, 20, report{term: 1, logTerm: 1, logLast: 1, at: time.Now().Add(time.Hour)})
	if err := h.group[1].Close(); err != nil {
		t.Fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if r, ok := f.reports[10][20]; ok {
		t.Fatalf("the closed replica still has the report %+v", r)
	}
}

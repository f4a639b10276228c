package replication

import (
	"errors"
	"fmt"
	"io"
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

func TestWhenAnOrphanCampaigns(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		h.openAll(3)
		must(t, errors.Join(h.group[1].Close(), h.group[3].Close())) // nobody votes
		g, now := h.group[2], time.Now()
		ago := func(d time.Duration) time.Time { return now.Add(-d) }
		// f is given the ends of the three logs, or 0 for no report.
		f := func(want bool, o orphan, ends ...uint64) {
			t.Helper()
			f, tries := newFailover(g.host), o.tries
			o.g, f.orphans[20] = g, &o
			for i, end := range ends {
				if end > 0 {
					f.store(20, uint64(i+1)*10, report{term: 1, logTerm: 1, logLast: end, at: now})
				}
			}
			term := g.raft.CurrentTerm()
			for range 2 { // the second is too early
				f.elect(now)
				pass(moment)
			}
			equal(t, tuple(o.tries == tries+1, o.tried.Equal(now), g.raft.CurrentTerm() > term), tuple(want, want, want))
			must(t, g.becomeFollower(g.raft.CurrentTerm()+1))
		}
		f(true, orphan{since: now}, 4, 5, 0)
		f(false, orphan{}, 0, 5, 0)
		f(false, orphan{voted: ago(canvass - 1)}, 4, 5, 0)
		f(true, orphan{voted: ago(canvass)}, 4, 5, 0)
		// After a start, the preferred replica gets time to report.
		f(false, orphan{since: ago(fullCount - 1)}, 0, 5, 5)
		f(false, orphan{since: now}, 0, 1, 1)
		f(true, orphan{since: ago(fullCount)}, 0, 5, 5)
		// A leader whose process is up may be transferring its leadership.
		f(false, orphan{since: ago(canvass - 1), lost: leadership{10, 1}}, 0, 5, 5)
		f(false, orphan{since: now, lost: leadership{20, 1}}, 0, 5, 5)
		f(true, orphan{since: ago(canvass), lost: leadership{10, 1}}, 0, 5, 5)
		for d, want := range map[disowned]bool{{of: leadership{10, 1}}: true, {of: leadership{30, 1}}: false, {of: leadership{10, 1}, pause: doubt}: false} {
			g.disowned.Store(&d)
			f(want, orphan{since: now, lost: leadership{10, 1}}, 0, 5, 5)
		}
		g.disowned.Store(nil)
		// Better candidates get their turns first.
		f(false, orphan{since: ago(substitute)}, 5, 5, 5)
		f(true, orphan{since: ago(substitute + 1)}, 5, 5, 5)
		f(false, orphan{since: ago(2 * substitute)}, 5, 5, 6)
		f(false, orphan{since: ago(2 * substitute), tries: 1}, 5, 5, 5)
		f(false, orphan{}, 5, 0, 5)
		g.standing.Store(true)
		f(false, orphan{}, 4, 5, 0)
		g.standing.Store(false)

		busy, o := newFailover(g.host), &orphan{g: g}
		for _, term := range []uint64{100, 200} { // it adopts a higher term, but not twice in a row
			busy.store(20, 10, report{term: term, at: now})
			busy.store(20, 30, report{term: 300})
			busy.consider(o, now)
			pass(moment)
			equal(t, g.raft.CurrentTerm(), 100)
		}
		for _, c := range [][2]int{{standsAtOnce - 1, 0}, {standsAtOnce, 1}, {standsAtOnce/2 + 1, 1}, {standsAtOnce / 2, 0}} {
			busy.orphans, busy.reports, busy.next = map[uint64]*orphan{9999: o}, nil, make(chan struct{}, 1)
			for i := range c[0] {
				busy.orphans[uint64(i)] = &orphan{g: g, tried: now}
			}
			busy.elect(now)
			busy.elected()
			equal(t, len(busy.next), c[1])
		}
		equal(t, busy.putOff, now)

		h.stop(1)
		pass(2 * time.Second)
		f(true, orphan{since: now}, 0, 5, 5)
		f(true, orphan{since: now}, 0, 1, 1)
		f(true, orphan{since: now, lost: leadership{10, 1}}, 0, 5, 5)
		h.stop(3)
		pass(2 * time.Second)
		f(false, orphan{}, 0, 5, 5)
	})
}

func TestWhenAFollowerGivesUpItsLeader(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		leader := h.lead()
		g, f := h.group[2], h.up[2].failover
		want := func(orphans int) {
			t.Helper()
			f.disown()
			pass(doubt + 1)
			f.scan(false)
			equal(t, tuple(f.lost.Load(), g.orphanedAt.Load() != nil, f.reports[20][20].logLast > 0), tuple(orphans, orphans > 0, orphans > 0))
		}
		fails(t, errOf(decodeOrphanReports(message(20))))
		equal(t, f.orphaned(g, time.Now().Add(11*time.Second), f.aliveNow()), false)
		equal(t, f.orphaned(g, time.Now().Add(13*time.Second), f.aliveNow()), true)
		f.handleReports(1, message(20, 10, 1, 0, 0, 20, 30, 2, 0, 0)) // from before its election, and from another replica
		f.restarted[3] = true
		want(0)
		for range 2 {
			f.handleReports(1, message(20, 10, 2, 0, 0))
			equal(t, f.orphaned(g, time.Now().Add(doubt), f.aliveNow()), false)
			want(1)
			want(0) // the leader has answered the report
		}
		for _, c := range [][2]uint64{{40, 2}, {30, 9}} { // only a member's later term deposes it
			leader.answerOrphan(c[0], 9)
			pass(moment)
			equal(t, leader.Status().Term, c[1])
		}
		h.stop(1)
		h.start(1)
		pass(2 * time.Second)
		want(1)
		equal(t, len(f.restarted), 0)
		for _, every := range []time.Duration{scanInterval - scanSpacing, patientReport} {
			third := h.up[3].failover
			for i, d := range []time.Duration{0, every - 1, 1} {
				pass(d)
				f.scan(true)
				pass(0)
				equal(t, third.reports[30][20].at.Equal(time.Now()), i != 1)
			}
			for left := 1; left >= 0; left-- {
				third.prune(time.Now().Add(reportTTL))
				equal(t, len(third.reports), left)
				pass(patientAfter / 2)
			}
		}
		g.Stop(io.EOF)
		f.slack = time.Hour
		f.scan(true)
		equal(t, f.slack, g.host.net.Slack())
		equal(t, f.reports[20][20], report{term: 2, logLast: 1, at: time.Now()})
		must(t, g.Close())
		f.scan(true)
		equal(t, f.lost.Load(), 0)
	})
}

func TestFailoverDoesNotWaitForAScan(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		began := time.Now()
		h.lead()
		equal(t, time.Since(began) < 2*moment, true)
		pass(2100*time.Millisecond + scanInterval/2 - time.Since(began))
		h.stop(1)
		pass(3 * moment)
		equal(t, h.group[3].Status(), Status{20, 3, false})
	})
}

// The preferred leader is elected at once, also if it is opened last and has missed the others' reports.
func TestFirstElectionDoesNotWaitForAScan(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		for _, id := range []int32{3, 2, 1} {
			l := new(list)
			g, err := h.up[id].OpenGroup(GroupConfig{Replica: uint64(10 * id), Initial: []uint64{10, 20, 30}, StateMachine: l, Membership: l})
			must(t, err)
			h.group[id] = g
			pass(moment)
		}
		equal(t, h.group[3].Status(), Status{10, 2, false})
	})
}

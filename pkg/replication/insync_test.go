package replication

import (
	"testing"
	"time"
)

func TestLag(t *testing.T) {
	start := time.Now()
	at := func(s int) time.Time { return start.Add(time.Duration(s) * time.Second) }
	behind := func(l *lag, term uint64, now int) int {
		d, ok := l.since(term, 2, at(now))
		if !ok {
			return -1
		}
		return int(d / time.Second)
	}
	for name, c := range map[string]struct {
		steps []struct{ match, end uint64 } // one each second
		want  int                           // behind after the last
	}{
		"has everything":                          {[]struct{ match, end uint64 }{{5, 5}, {9, 9}}, 0},
		"has what there was a second ago":         {[]struct{ match, end uint64 }{{0, 5}, {5, 9}, {9, 13}}, 1},
		"a constant two seconds behind":           {[]struct{ match, end uint64 }{{0, 10}, {0, 20}, {10, 30}, {20, 40}, {30, 50}}, 2},
		"stands still":                            {[]struct{ match, end uint64 }{{5, 5}, {5, 6}, {5, 7}, {5, 8}}, 3},
		"never had what there was":                {[]struct{ match, end uint64 }{{0, 1000}, {10, 2000}, {20, 3000}}, -1},
		"few large entries behind are as bad too": {[]struct{ match, end uint64 }{{0, 3}, {1, 3}, {2, 3}}, -1},
	} {
		var l lag
		for i, s := range c.steps {
			l.note(7, 2, s.match, s.end, at(i))
		}
		if got := behind(&l, 7, len(c.steps)-1); got != c.want {
			t.Errorf("%s: %d s behind, want %d", name, got, c.want)
		}
		if got := behind(&l, 8, len(c.steps)-1); got != -1 {
			t.Errorf("%s: known in another term: %d", name, got)
		}
	}
	var l lag
	l.noteCalm(7, at(0))
	if got := behind(&l, 7, 4); got != 4 {
		t.Errorf("calm 4 s ago: %d", got)
	}
}

// TestUntold: a new leader can't say for a while who is in sync; in the end it can.
func TestUntold(t *testing.T) {
	start := time.Now()
	at := func(s int) time.Time { return start.Add(time.Duration(s) * time.Second) }
	for _, c := range []struct {
		name string
		seen func(*lag)
		term uint64
		now  int
		want bool
	}{
		{"a term that has just begun", func(*lag) {}, 7, 0, true},
		{"the term after", func(l *lag) { l.noteCalm(7, at(0)) }, 8, 1, true},
		{"never had what there was, yet", func(l *lag) { l.note(7, 2, 0, 9, at(0)) }, 7, 10, true},
		{"never had what there was", func(l *lag) { l.note(7, 2, 0, 9, at(0)) }, 7, 11, false},
		{"another one has", func(l *lag) { l.note(7, 3, 9, 9, at(0)) }, 7, 1, true},
		{"has everything", func(l *lag) { l.note(7, 2, 9, 9, at(0)) }, 7, 1, false},
		{"all have everything", func(l *lag) { l.noteCalm(7, at(0)) }, 7, 1, false},
	} {
		var l lag
		c.seen(&l)
		if got := l.untold(c.term, 2, 10*time.Second, at(c.now)); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

// TestInSync: a follower is in sync while it keeps up, in an idle group too, and
// no more when its node is gone.
func TestInSync(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose(numbers(0, 10)...)
	count := func(n int) func() bool {
		return func() bool { return len(h.group[h.leader()].InSync(10*time.Second, nil)) == n }
	}
	eventually(t, "three in sync", count(3))
	scans := h.up[h.leader()].failover.scans.Load()
	eventually(t, "scans of an idle group", func() bool { return h.up[h.leader()].failover.scans.Load() > scans+10 })
	if !count(3)() {
		t.Error("a follower of an idle group fell out")
	}
	if in := h.group[h.leader()].InSync(-1, nil); len(in) > 1 {
		t.Errorf("%v count as in sync, however far they are behind", in)
	}
	gone := h.leader()%3 + 1
	h.stop(gone)
	eventually(t, "two in sync", count(2))
	if h.group[h.leader()].isCaughtUp(uint64(gone) * 10) {
		t.Error("a node that is gone counts as fit, and one that is there would be removed for it")
	}
	if all := func(uint64) bool { return true }; len(h.group[h.leader()].InSync(10*time.Second, all)) != 2 {
		t.Error("a node that is gone has inherited its place")
	}
	h.propose("x")
	if !count(2)() {
		t.Error("want the two that are left in sync")
	}
}

// TestHeirsAnswer: a replica that was in sync with the former leader, and whose node is
// there, is not for long if it never answers the next one.
func TestHeirsAnswer(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose("x")
	was := h.leader()
	next, away := was%3+1, (was+1)%3+1
	if err := h.group[away].Close(); err != nil {
		t.Fatal(err)
	}
	delete(h.group, away)
	eventually(t, "a transfer", func() bool {
		return h.group[next].Status().Leading || h.group[was].Transfer(h.group[next].Replica()) == nil && h.group[next].Status().Leading
	})
	all := func(uint64) bool { return true }
	eventually(t, "two in sync", func() bool { return len(h.group[next].InSync(time.Minute, all)) == 2 })
}

// TestInSyncAfterRestart: what a follower had before its node restarted does not count, however recent it is.
func TestInSyncAfterRestart(t *testing.T) {
	all := func(uint64) bool { return true }
	for name, meanwhile := range map[string]func(*hosts){
		"idle":       func(*hosts) {},
		"written":    func(h *hosts) { h.propose("b") },
		"new leader": func(h *hosts) { must(h.t, h.group[1].Transfer(20)) },
	} {
		t.Run(name, func(t *testing.T) {
			running(t, 3, func(t *testing.T, h *hosts) {
				h.lead()
				pass(time.Second)
				h.stop(3)
				meanwhile(h)
				pass(2 * scanInterval)
				h.start(3)
				leader := h.leader()
				eventually(t, "the node's return", func() bool { return h.up[leader].net.Alive(3) })
				pass(2 * scanInterval)
				equal(t, h.group[leader].InSync(time.Minute, all), "[10 20]")

				h.net.slow(leader, 3, scanInterval)
				h.open(3)
				eventually(t, "three in sync", func() bool { return len(h.group[leader].InSync(time.Minute, all)) == 3 })
				if match, _, _ := h.group[leader].trans.Progress(30); name != "idle" && match < 4 {
					t.Errorf("in sync with only %d entries", match)
				}
			})
		})
	}
}

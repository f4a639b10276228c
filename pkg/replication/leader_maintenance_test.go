package replication

import (
	"errors"
	"testing"
	"time"
)

func TestIdleLeaderWritesOnlyForALaggingFollower(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		g := h.lead()
		written := func(d time.Duration) uint64 {
			last := g.LastIndex()
			pass(d)
			return g.LastIndex() - last
		}
		equal(t, tuple(written(time.Second), h.lists[2].snapshot(), h.lists[3].snapshot(), g.care.told), "[0 [a] [a] 3]")
		equal(t, tuple(written(time.Second), g.InSync(scanInterval, nil), h.group[2].InSync(time.Hour, nil)), "[0 [10 20 30] []]")
		h.stop(3)
		h.propose("b")
		equal(t, tuple(written(2*time.Second), g.InSync(scanInterval, nil), g.Lags()[1].Entries, g.Transfer(30)), tuple(0, "[10 20]", 1, ErrNotCaughtUp))
		g.sendingTo.Store(uint64(30), true)
		h.start(3) // without its replica
		equal(t, written(2*time.Second), 0)
		g.sendingTo.Clear()
		equal(t, written(10*time.Second) < 8, true)
		equal(t, written(12*time.Second), 1)
		equal(t, tuple(g.InSync(time.Hour, nil), g.isNear(30), g.Status().Term), "[[10 20] false 2]")
		h.open(3)
		pass(time.Second)
		equal(t, h.lists[3].snapshot(), "[a b]")
		must(t, errors.Join(h.group[2].Close(), h.group[3].Close()))
		pass(20 * time.Second)
		equal(t, g.Status().Leading, false)
	})
}

func TestLeaderLease(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		g, lease := h.lead(), h.up[1].cfg.LeaderLease
		f := func(after time.Duration, leads bool, missing ...uint64) {
			t.Helper()
			pass(after)
			g.host.checkMajority(g, missing, time.Now())
			pass(0)
			equal(t, g.Status().Leading, leads)
		}
		f(0, true, 20, 30) // they have just answered
		f(lease, true, 20, 30)
		f(lease, true, 20, 31)
		f(lease, true, 20, 30)
		f(lease-1, true, 20, 30)
		f(1, false, 20, 30)
	})
}

func TestNudgesBackOffUnlessTheyHelp(t *testing.T) {
	now := time.Now()
	f := func(c leaderCare, slack time.Duration, want bool) {
		t.Helper()
		c.nudged, c.moved, c.nudgeGap = now.Add(-minNudge-slack), now, maxNudge
		g := &Group{care: c, host: &Host{closed: true, failover: &failover{slack: slack}}}
		g.nudge(now, 1)
		equal(t, g.care.nudged.Equal(now), want)
	}
	f(leaderCare{}, 0, true)
	f(leaderCare{}, time.Second, false)
	f(leaderCare{lowest: 1, commit: 4, empty: 5, last: 6}, 0, true)
	f(leaderCare{lowest: 1, commit: 3, empty: 5, last: 6}, 0, false)
	f(leaderCare{lowest: 1, commit: 6, empty: 5, last: 6}, 0, false)
	f(leaderCare{lowest: 1, commit: 4, empty: 5, last: 5}, 0, false)
}

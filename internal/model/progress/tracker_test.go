package progress

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// consumer is a model of one member that reads two partitions. Rates are records a second in each.
type consumer struct {
	backlog, written, read int64
	commitEvery            int // seconds
	stopsAt                int // from this second on it reads only partition 0; 0: never
}

// run observes the consumer every 5 s, and yields the seconds with their summaries.
func (c consumer) run(phase int, yield func(second int, s *Summary)) {
	var tr Tracker
	var position, committed [2]int64
	for second, end := 0, c.backlog; second < 3600; second++ {
		end += c.written
		var all []Observation
		for p := range position {
			if p == 0 || c.stopsAt == 0 || second < c.stopsAt {
				position[p] = min(position[p]+c.read, end)
			}
			if (second+phase)%c.commitEvery == 0 {
				committed[p] = position[p]
			}
			all = append(all, Observation{Partition: int32(p), Member: "m", Subscribed: true, Position: committed[p], End: end, Lag: end - committed[p], Waiting: end > committed[p]})
		}
		if second%5 == 0 {
			tr.Observe(time.Unix(int64(second), 0), map[string][]Observation{"t": all}, 24)
			yield(second, Summarize(tr.Reports(false)))
		}
	}
}

func TestVerdicts(t *testing.T) {
	cases := map[string]struct {
		consumer
		want Verdict
		from int // seconds
	}{
		"idle":                      {consumer{0, 0, 100, 5, 0}, KeepingUp, 0},
		"fast enough":               {consumer{0, 100, 500, 5, 0}, KeepingUp, 20},
		"commits every 30 s":        {consumer{0, 100, 500, 30, 0}, KeepingUp, 90},
		"commits every 3 min":       {consumer{0, 100, 500, 180, 0}, KeepingUp, 800},
		"constant backlog":          {consumer{10_000, 100, 100, 5, 0}, KeepingUp, 110},
		"constant long backlog":     {consumer{50_000, 100, 100, 5, 0}, FallingBehind, 245},
		"backlog shrinks":           {consumer{5_000_000, 100, 300, 5, 0}, CatchingUp, 40},
		"backlog without writers":   {consumer{5_000_000, 0, 300, 5, 0}, CatchingUp, 40},
		"too slow":                  {consumer{0, 100, 30, 5, 0}, FallingBehind, 55},
		"slightly too slow":         {consumer{10_000, 100, 95, 5, 0}, FallingBehind, 200},
		"reads nothing":             {consumer{10, 0, 0, 5, 0}, Stalled, 45},
		"stops in one partition":    {consumer{0, 100, 500, 5, 100}, Stalled, 150},
		"has caught up in the end":  {consumer{10_000, 100, 300, 5, 0}, KeepingUp, 90},
		"rare commits, and stopped": {consumer{0, 100, 500, 60, 300}, Stalled, 500},
	}
	for seed := range testseed.Each(t, 5) {
		for name, tc := range cases {
			phase, failed := rand.New(rand.NewPCG(seed, 0)).IntN(tc.commitEvery), false
			tc.run(phase, func(second int, s *Summary) {
				if second >= tc.from && s.Verdict != tc.want && !failed {
					failed = true
					t.Errorf("%s, phase %d: after %d s it is %s: %s", name, phase, second, s.Verdict, s.Reason)
				}
			})
		}
	}
}

func TestReasons(t *testing.T) {
	at := func(c consumer, when int) (found *Summary) {
		c.run(0, func(second int, s *Summary) {
			if second == when {
				found = s
			}
		})
		return found
	}
	expect.That(at(consumer{0, 100, 500, 5, 100}, 400).Reason).Is(t, "records have waited for 5m without progress in t/1, which m reads")
	expect.That(at(consumer{180_000, 100, 300, 5, 0}, 300).Reason).Is(t, "it needs about 10m at this rate, and is furthest behind in t/0, which m reads")
}

func TestWhatIsNoStall(t *testing.T) {
	for want, o := range map[Verdict][]Observation{
		KeepingUp: {{Position: 1, End: 2, Lag: 1}}, // only a transaction marker follows
		Unknown:   {{Position: 1, End: 1}, {Partition: 1, Missing: true}},
	} {
		var tr Tracker
		for second := range 600 {
			tr.Observe(time.Unix(int64(second), 0), map[string][]Observation{"t": o}, 24)
		}
		expect.That(tr.Reports(false)[0].Verdict).Is(t, want)
	}
}

// A new consumer often finishes one partition before it first commits in the next.
func TestUncommittedRecordsCountInTheEstimate(t *testing.T) {
	var tr Tracker
	for second := int64(0); second <= 60; second += 5 {
		tr.Observe(time.Unix(second, 0), map[string][]Observation{"t": {
			{Position: 100 * second, End: 10_000, Lag: 10_000 - 100*second, Waiting: true},
			{Partition: 1, Uncommitted: true, Position: 50_000, End: 50_000, Earlier: 50_000},
		}}, 24)
	}
	r := tr.Reports(true)[0]
	expect.That(r.Verdict, r.Seconds, r.History[len(r.History)-1].Values[0]).Is(t, CatchingUp, 540, 54_000)
}

func TestSummaryIsTheWorstTopic(t *testing.T) {
	s := Summarize([]Topic{
		{Name: "a", Verdict: CatchingUp, Partition: new(int32(1)), LagSeconds: 90, Expiring: 1},
		{Name: "b", Verdict: FallingBehind, Partition: new(int32(2)), LagSeconds: 30},
	})
	expect.That(s.Verdict, s.Topic, *s.Partition, s.LagSeconds, strings.Contains(s.Warning, "records of a:")).Is(t, FallingBehind, "b", 2, 90, true)
	expect.That(Summarize(nil) == nil).Is(t, true)
}

// script observes one partition of each topic every 5 s, and returns the summary at a second.
func script(until int64, at func(second int64) map[string][]Observation) *Summary {
	var tr Tracker
	for second := int64(0); second <= until; second += 5 {
		tr.Observe(time.Unix(second, 0), at(second), 24)
	}
	return Summarize(tr.Reports(false))
}

// reading is a partition of a subscribed topic.
func reading(position, end int64) Observation {
	return Observation{Subscribed: true, Position: position, End: end, Lag: end - position, Waiting: end > position}
}

func TestAnOutageIsNoCommitInterval(t *testing.T) {
	const back = 8 * 3600
	for name, tc := range map[string]struct {
		leaves bool
		within int64
	}{"its member leaves": {true, 50}, "its member hangs": {false, 80}} {
		s := script(back+10+tc.within, func(second int64) map[string][]Observation {
			o := reading(min(second, 100), second+1)
			if second >= back {
				o = reading(min(second, back+10), second+1)
			}
			o.Subscribed = !tc.leaves || o.Position == second
			return map[string][]Observation{"t": {o}}
		})
		if s.Verdict != Stalled {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

func TestSituations(t *testing.T) {
	with := func(o Observation, change func(*Observation)) []Observation {
		change(&o)
		return []Observation{o}
	}
	type topics = map[string][]Observation
	for want, at := range map[string]func(s int64) topics{
		"keeping up, 0s: it reads records soon after they are written; no member reads old any more. ": func(s int64) topics {
			return topics{"new": {reading(s, s)}, "old": with(reading(0, s+1), func(o *Observation) { o.Subscribed = false })}
		},
		"unknown, 0s: it has committed no offsets. ": func(s int64) topics {
			return topics{"t": with(reading(0, s), func(o *Observation) { o.Uncommitted = true })}
		},
		"keeping up, 0s: it reads records soon after they are written. ": func(s int64) topics {
			return topics{"busy": {reading(s, s)}, "empty": with(reading(0, 0), func(o *Observation) { o.Uncommitted = true })}
		},
		"keeping up, 5s: it reads records soon after they are written. ": func(s int64) topics { // a backfill has old timestamps
			return topics{"t": with(reading(max(s-7, 0), s), func(o *Observation) { o.Age, o.Expiring = 150*time.Hour, true })}
		},
		"stalled, 5m: records have waited for 5m behind an open transaction in t/0. ": func(s int64) topics {
			return topics{"t": with(reading(0, s+1), func(o *Observation) { o.Blocked = true })}
		},
		"unknown, 0s: the records after its offset in t/0 are gone, and it has not committed since. records of t were deleted before the group had committed them": func(int64) topics {
			return topics{"t": with(reading(9, 9), func(o *Observation) { o.Deleted = true })}
		},
		"unknown, 5m: no member reads old any more, and records wait there. ": func(s int64) topics {
			return topics{"new": {reading(s, s)}, "old": with(reading(0, s+1), func(o *Observation) { o.Subscribed, o.Active = false, true })}
		},
		"unknown, 0s: it has no offset in quiet/0, so it has skipped the records there or not read them yet. ": func(s int64) topics {
			return topics{"busy": {reading(s, s)}, "quiet": with(reading(5, 5), func(o *Observation) { o.Uncommitted, o.Unproven = true, true })}
		},
		"stalled, 5m: records have waited for 5m without progress in t/1, which is assigned to no member. ": func(s int64) topics {
			added := with(reading(0, 1), func(o *Observation) { o.Partition, o.Uncommitted, o.Unassigned = 1, true, true })
			return topics{"t": append(added, reading(s, s))}
		},
		"stalled, 5m: records have waited for 5m without progress in t/0. ": func(s int64) topics { // its leader changes often
			return topics{"t": with(reading(0, 1), func(o *Observation) { o.Missing = s%30 == 15 })}
		},
		"unknown, 20s: its next commit is overdue. ": func(s int64) topics { return topics{"t": {reading(min(s, 275), s)}} },
		"catching up, 5m: it needs about 30m at this rate, and is furthest behind in t/1. ": func(s int64) topics { // one partition after the other
			return topics{"t": append(with(reading(0, 1100), func(o *Observation) { o.Partition = 1 }), reading(s, 1000))}
		},
	} {
		s := script(300, at)
		expect.That(fmt.Sprintf("%s, %s: %s. %s", s.Verdict, units.SpanSeconds(s.LagSeconds), s.Reason, s.Warning)).Is(t, want)
	}
}

func TestRareCommitsAreNeitherKeepingUpNorStalled(t *testing.T) {
	consumer{0, 100, 500, 420, 0}.run(0, func(second int, s *Summary) {
		waited := second % 420
		if second > 1300 && (s.Verdict == Stalled || s.Verdict == KeepingUp && waited >= 300) {
			t.Fatalf("after %d s: %+v", second, s)
		}
	})
}

// A record is written every second, and nobody reads.
func TestImpossibleOffset(t *testing.T) {
	at := func(committed, until int64) string {
		var tr Tracker
		for second := int64(0); second <= until; second += 5 {
			o := Observation{Committed: committed}
			end := 10 + second
			o = reading(min(tr.Origin("t", o), end), end)
			o.Committed = committed
			tr.Observe(time.Unix(second, 0), map[string][]Observation{"t": {o}}, 24)
		}
		s := Summarize(tr.Reports(false))
		warning, _, _ := strings.Cut(s.Warning, ":")
		return fmt.Sprintf("%s, %.0f s: %s. %s", s.Verdict, s.LagSeconds, s.Reason, warning)
	}
	expect.That(at(1000, 0)).Is(t, "unknown, 0 s: its offset in t/0 is impossible. it has committed offset 1000 in t/0, which ended at 10")
	expect.That(at(1000, 305)).Is(t, "unknown, 300 s: its offset in t/0 is impossible. it has committed offset 1000 in t/0, which ended at 315")
	expect.That(at(100, 305)).Is(t, "stalled, 300 s: records have waited for 5m without progress in t/0. it has committed offset 100 in t/0, which ended at 95")
	// The first end may have been that of a former leader.
	expect.That(at(12, 310)).Is(t, "stalled, 305 s: records have waited for 5m without progress in t/0. ")
}

func TestAgeBelievesOnlyPossibleTimestamps(t *testing.T) {
	const behind = 600
	for name, tc := range map[string]struct {
		claimed     time.Duration
		least, most float64
	}{
		"true":          {behind * time.Second, behind, behind},
		"old":           {72 * time.Hour, 0.7 * behind, behind},
		"in the future": {0, 0.7 * behind, behind},
	} {
		s := script(3000, func(second int64) map[string][]Observation {
			o := reading(max(second-behind-1, 0), second)
			o.Age = tc.claimed
			return map[string][]Observation{"t": {o}}
		})
		if s.LagSeconds < tc.least || s.LagSeconds > tc.most {
			t.Errorf("timestamps are %s: %+v", name, s)
		}
	}
}

// A new coordinator has not seen the records arrive. They can have waited since the last commit.
func TestAgeAtTheFirstObservation(t *testing.T) {
	age := func(claimed, idle time.Duration) float64 {
		o := reading(0, 1)
		o.Age, o.Idle = claimed, idle
		return script(0, func(int64) map[string][]Observation { return map[string][]Observation{"t": {o}} }).LagSeconds
	}
	expect.That(age(time.Hour, 2*time.Hour), age(72*time.Hour, 2*time.Hour), age(72*time.Hour, 3*time.Second)).Is(t, 3600, 7200, 3)
}

// The group began at the end of partition 1, which gets no more records, and has no member for a minute.
func TestASlowRebalanceKeepsTheOrigin(t *testing.T) {
	const end = 5
	for _, begins := range []int64{0, 30} {
		var tr Tracker
		verdicts := map[int64]Verdict{}
		for second := int64(0); second <= 200; second += 5 {
			unassigned := second >= begins && second < begins+60
			origin := tr.Origin("t", Observation{Partition: 1, Uncommitted: true, Unassigned: unassigned})
			quiet := reading(min(origin, end), end)
			quiet.Partition = 1
			quiet.Uncommitted = true
			quiet.Unassigned = unassigned
			quiet.Unproven = origin > 0
			tr.Observe(time.Unix(second, 0), map[string][]Observation{"t": {reading(second, second), quiet}}, 24)
			verdicts[second-begins] = Summarize(tr.Reports(false)).Verdict
		}
		expect.That(verdicts[55], verdicts[60], verdicts[150]).Is(t, Stalled, Unknown, Unknown)
	}
}

func TestACommitEndsTheDoubtOfADeletion(t *testing.T) {
	at := func(second int64) map[string][]Observation {
		o := reading(second, second)
		o.Deleted = second < 100
		return map[string][]Observation{"t": {o}}
	}
	expect.That(script(95, at).Verdict, script(100, at).Verdict).Is(t, Unknown, KeepingUp)
}

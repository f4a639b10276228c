package progress

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// waiting is a partition whose next record has an age, and whose last commit was some time ago.
func waiting(index int32, member string, age, idle time.Duration) Observation {
	o := reading(7, 100)
	o.Partition = index
	o.Member = member
	o.Committed = 7
	o.Age = age
	o.Idle = idle
	return o
}

// observed feeds a new tracker one round every 5 s, and returns its report.
func observed(rounds ...[]Observation) Topic {
	var tr Tracker
	for i, round := range rounds {
		tr.Observe(time.Unix(int64(5*i), 0), map[string][]Observation{"t": round}, 24)
	}
	return tr.Reports(true)[0]
}

func TestEveryStalledPartitionNamesItsRecord(t *testing.T) {
	afterMarkers := waiting(2, "b", time.Minute, time.Hour)
	afterMarkers.Lag -= 2
	r := observed([]Observation{afterMarkers, waiting(1, "c", time.Second, time.Hour), waiting(0, "a", time.Hour, time.Hour)})
	expect.That(r.Verdict, r.Member, r.Stalls).Is(t, Stalled, "a", []Stall{{Partition: 0, Offset: 7, Seconds: 3600}, {Partition: 2, Offset: 9, Seconds: 60}})
}

func TestANewCoordinatorTakesOverAStall(t *testing.T) {
	check := func(verdict Verdict, suspect bool, rounds ...[]Observation) {
		t.Helper()
		r := observed(rounds...)
		expect.That(r.Verdict, r.Suspect).Is(t, verdict, suspect)
	}
	stuck := waiting(0, "a", time.Hour, time.Hour)
	check(Stalled, false, []Observation{stuck})
	check(Stalled, false, []Observation{stuck, waiting(1, "a", time.Second, time.Second)})
	check(Unknown, true, []Observation{stuck, waiting(1, "a", time.Hour, time.Second)}) // its member works on a backlog
	check(Unknown, false, []Observation{waiting(0, "a", time.Second, time.Hour)})       // the topic was quiet
	check(Unknown, true, []Observation{waiting(0, "", time.Hour, 0)})                   // a queue has no commits

	recommitted := waiting(0, "a", time.Hour, time.Second)
	check(Unknown, true, []Observation{recommitted})
	check(Unknown, false, []Observation{recommitted}, []Observation{reading(8, 100)})
}

func TestAnElectionDoesNotEndAStall(t *testing.T) {
	stuck := waiting(0, "a", time.Hour, time.Hour)
	stuck.Lost.Dropped = share.Loss{Records: 2, Time: 1}
	r := observed([]Observation{stuck}, []Observation{{Missing: true, Subscribed: true, Committed: 7}})
	expect.That(r.Verdict, len(r.Stalls), r.Lost).Is(t, Stalled, 1, stuck.Lost)
	r = observed([]Observation{stuck}, []Observation{{Missing: true, Subscribed: true, Committed: 8}})
	expect.That(r.Verdict, len(r.Stalls)).Is(t, Unknown, 0)
}

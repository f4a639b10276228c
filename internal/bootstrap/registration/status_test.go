package registration

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/pkg/election"
)

// TestStatusPace: what is written when.
func TestStatusPace(t *testing.T) {
	session, at := new(election.Session), time.Unix(1000, 0)
	base := func() cluster.NodeStatus {
		return cluster.NodeStatus{
			Node: 1, Leads: map[string]map[int32]uint64{"t": {0: 3}}, Bytes: map[string]map[int32]int64{"t": {0: 1000}}, Assignments: 50,
		}
	}
	pace := statusPace{status: base(), self: cluster.Node{Replicas: 1}, by: session, at: at, told: at, begun: at.Add(-time.Minute)}
	for _, c := range []struct {
		name   string
		change func(s *cluster.NodeStatus, self *cluster.Node)
		by     *election.Session
		newest int64
		after  time.Duration // since the last write
		want   string
	}{
		{name: "nothing", want: "never"},
		{name: "nothing for long", after: time.Hour, want: "never"},
		{name: "another revision of etcd", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Assignments = 90 }, newest: 40, want: "never"},
		{name: "a newer assignment", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Assignments = 90 }, newest: 60, want: "200ms"},
		{name: "a leadership", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Leads["t"][1] = 4 }, after: 150 * time.Millisecond, want: "50ms"},
		{name: "a term", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Leads["t"][0] = 4 }, after: time.Second, want: "0s"},
		{name: "a move", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Moving = map[string][]int32{"t": {0}} }, after: time.Second, want: "0s"},
		{name: "who lags", change: func(s *cluster.NodeStatus, _ *cluster.Node) {
			s.Lagging = map[string]map[int32][]int32{"t": {0: {2}}}
		}, after: 400 * time.Millisecond, want: "600ms"},
		{name: "a replica without a state", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Stateless = map[uint64]int64{7: 100} }, want: "1s"},
		{name: "sizes", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Bytes["t"][0] = 1 << 30 }, after: 4 * time.Second, want: "6s"},
		{name: "small sizes", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Bytes["t"][0] = 2000 }, after: 4 * time.Second, want: "56s"},
		{name: "load", change: func(_ *cluster.NodeStatus, self *cluster.Node) { self.Load = 7 }, want: "1m0s, the registration alone"},
		{name: "room on the disk", change: func(_ *cluster.NodeStatus, self *cluster.Node) { self.Room = 1 << 30 }, want: "10s, the registration alone"},
		{name: "the disk's capacity", change: func(_ *cluster.NodeStatus, self *cluster.Node) { self.Capacity = 1 << 30 }, want: "10s, the registration alone"},
		{name: "a paused move", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Paused = []uint64{7} }, want: "1s"},
		{name: "growth", change: func(s *cluster.NodeStatus, _ *cluster.Node) {
			s.Growth = map[string]map[int32]int64{"t": {0: 1 << 30}}
		}, want: "10s"},
		{name: "little growth", change: func(s *cluster.NodeStatus, _ *cluster.Node) {
			s.Growth = map[string]map[int32]int64{"t": {0: 1}}
		}, want: "never"},
		{name: "a slow disk", change: func(_ *cluster.NodeStatus, self *cluster.Node) { self.SlowDiskMS = 7 }, want: "1s, the registration alone"},
		{name: "sizes and a leadership", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Bytes["t"][0], s.Leads["t"][1] = 2000, 9 }, want: "200ms"},
		{name: "the node's state", change: func(_ *cluster.NodeStatus, self *cluster.Node) { self.State = cluster.StateDraining }, after: time.Second, want: "0s"},
		{name: "another session", by: new(election.Session), want: "0s"},
	} {
		s, self, by := base(), cluster.Node{Replicas: 1}, session
		if c.change != nil {
			c.change(&s, &self)
		}
		if c.by != nil {
			by = c.by
		}
		got := "never"
		if wait, what := pace.due(at.Add(c.after), by, s, self, c.newest); what != neither {
			got = wait.String()
			if what == registration {
				got += ", the registration alone"
			}
		}
		if got != c.want {
			t.Errorf("%s, %v after the last write: due in %s, want %s", c.name, c.after, got, c.want)
		}
	}
}

// TestOnePartitionGrows: the balancer has to know of it, though it is small beside the rest.
func TestOnePartitionGrows(t *testing.T) {
	sizes := func(small int64) map[string]map[int32]int64 {
		return map[string]map[int32]int64{"t": {0: small, 1: 2 << 40}}
	}
	for _, c := range []struct {
		from, to int64
		want     bool
	}{{0, 1 << 30, false}, {0, 2 << 30, true}, {80 << 30, 89 << 30, false}, {80 << 30, 91 << 30, true}} {
		if got := resized(sizes(c.from), sizes(c.to), leastChange(0)); got != c.want {
			t.Errorf("from %d to %d bytes: %t", c.from, c.to, got)
		}
	}
}

func TestFirstRecordsOfATopicMatter(t *testing.T) {
	sizes := func(first, second int64) map[string]map[int32]int64 {
		return map[string]map[int32]int64{"large": {0: 2 << 40}, "t": {0: first, 1: second}}
	}
	if !resized(sizes(0, 0), sizes(70, 0), leastChange(0)) {
		t.Error("the first records do not matter")
	}
	if resized(sizes(70, 0), sizes(70, 70), leastChange(0)) {
		t.Error("the second records matter")
	}
}

// TestStatusUnderLoad: etcd keeps all that is ever written to it, until somebody
// compacts it. The balancer has to know sizes to a tenth all the same.
func TestStatusUnderLoad(t *testing.T) {
	t.Parallel()
	const partitions, rate = 3, 10_000_000 // bytes a second of each
	session, began := new(election.Session), time.Unix(1000, 0)
	var pace statusPace
	var writes, first int
	for passed := time.Duration(0); passed < 10*24*time.Hour; passed += sizePause {
		size := int64(passed.Seconds()) * rate
		s := cluster.NodeStatus{Leads: map[string]map[int32]uint64{"t": {}}, Bytes: map[string]map[int32]int64{"t": {}}}
		for i := range int32(partitions) {
			s.Leads["t"][i], s.Bytes["t"][i] = 1, cluster.Round(size)
		}
		self := cluster.Node{Load: float64(passed), Room: cluster.Round(1<<50 - partitions*size)}
		if wait, what := pace.due(began.Add(passed), session, s, self, 0); what != neither && wait == 0 {
			pace.wrote(began.Add(passed), session, s, self, what)
			writes++
		}
		if told := pace.status.Bytes["t"][0]; (size-told)*partitions > max(partitions*size/10, 64<<20) {
			t.Fatalf("after %v partitions have %d bytes, and the others know of %d", passed, size, told)
		}
		if passed < 24*time.Hour {
			first = writes
		}
	}
	if first > 200 || writes-first > 9*2*24 {
		t.Errorf("%d writes on the first day and %d on nine more", first, writes-first)
	}
}

// TestLoad: bytes a second over ten seconds, in two digits, and nothing for what a
// quiet node writes.
func TestLoad(t *testing.T) {
	var l WriteRate
	now := time.Unix(1000, 0)
	var got string
	for _, written := range []uint64{100, 5_000_100, 1_235_000_100, 1_235_002_000} {
		got += fmt.Sprint(l.Note(now, written), " ")
		now = now.Add(loadWindow)
	}
	if want := "0 500000 1.2e+08 0 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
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
		{name: "sizes", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Bytes["t"][0] = 1 << 30 }, after: 4 * time.Second, want: "6s"},
		{name: "small sizes", change: func(s *cluster.NodeStatus, _ *cluster.Node) { s.Bytes["t"][0] = 2000 }, after: 4 * time.Second, want: "56s"},
		{name: "load", change: func(_ *cluster.NodeStatus, self *cluster.Node) { self.Load = 7 }, want: "1m0s, the registration alone"},
		{name: "room on the disk", change: func(_ *cluster.NodeStatus, self *cluster.Node) { self.Room = 1 << 30 }, want: "10s, the registration alone"},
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
		if got := resized(sizes(c.from), sizes(c.to)); got != c.want {
			t.Errorf("from %d to %d bytes: %t", c.from, c.to, got)
		}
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
			s.Leads["t"][i], s.Bytes["t"][i] = 1, rounded(size)
		}
		self := cluster.Node{Load: float64(passed), Room: rounded(1<<50 - partitions*size)}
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

// TestStatusWhileOpened: a replica may lead before it can be found. Until then nobody
// may take its partition's change for done.
func TestStatusWhileOpened(t *testing.T) {
	l, err := openLone(vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := l.close(); err != nil {
			t.Error(err)
		}
	}()
	n := &Node{dir: &dataDir{id: identity.Identity{NodeID: 1}}, replicas: l.r}
	n.leaders = newLeaders(1, func() []int32 { return nil }, func(int32, []byte) {}, func([]partitionID) {}, l.r.log)
	n.leaders.set(lonePartition, 71, 1, true)
	moving := func() bool {
		s, _ := n.status(viewOf(before))
		if len(s.Leads["t"]) != 1 {
			t.Fatalf("it leads the partition: %+v", s)
		}
		return slices.Contains(s.Moving["t"], 0)
	}
	if !moving() {
		t.Error("the partition counts as settled while its replica is being opened")
	}
	l.r.reconcile(t.Context(), viewOf(before))
	testetcd.Eventually(t, "the group to have its members", func() bool { return !moving() })
}

// reached is what a group has reached.
type reached struct{ epoch, generation int64 }

func (r reached) Reached() (epoch, generation int64) { return r.epoch, r.generation }

// TestReachedBeforeARestore: generations may begin lower when the metadata was restored. The
// members of a group count as those of its assignment only when it has reached that.
func TestReachedBeforeARestore(t *testing.T) {
	a := cluster.Assignment{Epoch: 2, Generation: 5}
	for r, want := range map[reached]bool{{2, 5}: true, {2, 6}: true, {3, 1}: true, {2, 4}: false, {1, 9}: false} {
		if got := hasReached(r, a); got != want {
			t.Errorf("a group that has reached %+v is where the assignment %d.%d wants it: %t", r, a.Epoch, a.Generation, got)
		}
	}
}

func TestRounded(t *testing.T) {
	for n, want := range map[int64]int64{0: 0, 7: 7, 99: 99, 100: 100, 104: 100, 105: 110, 12345: 12000, 99900: 100000, 1 << 40: 1100000000000} {
		if got := rounded(n); got != want {
			t.Errorf("%d: got %d, want %d", n, got, want)
		}
	}
}

// TestLoad: bytes a second over ten seconds, in two digits, and nothing for what a
// quiet node writes.
func TestLoad(t *testing.T) {
	var l load
	now := time.Unix(1000, 0)
	var got string
	for _, written := range []uint64{100, 5_000_100, 1_235_000_100, 1_235_002_000} {
		got += fmt.Sprint(l.note(now, written), " ")
		now = now.Add(loadWindow)
	}
	if want := "0 500000 1.2e+08 0 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

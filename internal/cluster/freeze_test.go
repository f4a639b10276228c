package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func isFrozen(v *cluster.View) bool { return v.Frozen != "" }

// refuses checks that a frozen store serves its view and changes nothing.
func (s running) refuses(t *testing.T, reason string) {
	t.Helper()
	v := s.sees(t, "a freeze", isFrozen)
	if !strings.Contains(v.Frozen, reason) || v.Topics.Len() != 1 || v.Meta == nil {
		t.Fatalf("frozen: %q, want %q; view %+v", v.Frozen, reason, v)
	}
	_, err := s.CreateTopic(t.Context(), "u", 1, 1, nil)
	if !errors.Is(err, cluster.ErrFrozen) || !strings.Contains(err.Error(), reason) {
		t.Fatalf("create: %v", err)
	}
	if _, err := s.AllocProducerIDs(t.Context(), 10); !errors.Is(err, cluster.ErrFrozen) {
		t.Fatalf("producer ids: %v", err)
	}
	if _, err := s.EnsureMeta(t.Context()); !errors.Is(err, cluster.ErrFrozen) {
		t.Fatalf("meta: %v", err)
	}
	if n := s.logs.count("point the nodes at the right etcd"); n != 1 {
		t.Fatalf("said %d times what to do\n%s", n, s.logs.all.String())
	}
}

func withTopic(t *testing.T, s running) {
	t.Helper()
	if _, err := s.CreateTopic(t.Context(), "t", 1, 1, nil); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "the topic", topics(1))
}

func TestMissingMetaFreezes(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	dir := t.TempDir()
	s := made(t, c, dir)
	withTopic(t, s)
	meta := *s.View().Meta
	if _, err := c.Delete(t.Context(), base+"meta"); err != nil {
		t.Fatal(err)
	}
	s.refuses(t, "meta is missing")

	// The same bytes again prove nothing, not even to the next process.
	put(t, c, "meta", meta)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = run(t, c, dir)
	if !isFrozen(s.View()) {
		t.Fatal("the freeze did not survive a restart")
	}
	eventually(t, "the new process to say so too", func() bool { return s.logs.count("restore-metadata") == 1 })
	put(t, c, "x", "y")
	if _, err := s.CreateTopic(t.Context(), "u", 1, 1, nil); !errors.Is(err, cluster.ErrFrozen) {
		t.Fatalf("create: %v", err)
	}

	// What an operator's restore leaves: the same cluster in a higher epoch.
	meta.Epoch++
	value, _ := cluster.Encode(meta)
	if _, err := c.Txn(t.Context()).Then(clientv3.OpPut(base+"meta", string(value)), clientv3.OpDelete(base+"frozen")).Commit(); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "the thaw", func(v *cluster.View) bool { return !isFrozen(v) && v.Source == cluster.SourceEtcd })
	if _, err := s.CreateTopic(t.Context(), "u", 1, 1, nil); err != nil {
		t.Fatal(err)
	}
}

func TestEmptyPrefixFreezes(t *testing.T) {
	t.Parallel()
	e := testetcd.Start(t)
	s := made(t, e.Client(t), "")
	withTopic(t, s)
	put(t, e.Client(t), "assignments/t/0", `{"topic_id":"T","replicas":[{"node":2,"id":7,"incarnation":"i"}],"epoch":1,"generation":3}`)
	s.sees(t, "the assignment", func(v *cluster.View) bool { return v.Assignments.Len() == 1 })
	if _, err := e.Client(t).Delete(t.Context(), base, withPrefix); err != nil {
		t.Fatal(err)
	}
	s.refuses(t, "meta is missing")
	if s.View().Assignments.Len() != 1 {
		t.Fatal("what went with meta was believed")
	}
}

func TestAnotherEtcdFreezesUntilTheFirstIsBack(t *testing.T) {
	t.Parallel()
	e := testetcd.Start(t)
	c := e.Client(t)
	s := made(t, c, "")
	withTopic(t, s)
	keep := filepath.Join(t.TempDir(), "kept")
	e.Stop()
	if err := os.CopyFS(keep, os.DirFS(e.Dir())); err != nil {
		t.Fatal(err)
	}
	e.Wipe(t)
	e.Rename("another") // and so has another cluster id
	e.Restart(t)
	s.refuses(t, "another etcd")

	e.Stop()
	e.Wipe(t)
	e.Rename("m1")
	if err := os.CopyFS(e.Dir(), os.DirFS(keep)); err != nil {
		t.Fatal(err)
	}
	e.Restart(t)
	s.sees(t, "the thaw", func(v *cluster.View) bool { return !isFrozen(v) })
	if _, err := s.CreateTopic(t.Context(), "u", 1, 1, nil); err != nil {
		t.Fatal(err)
	}
}

func TestRestoredBackupFreezes(t *testing.T) {
	t.Parallel()
	e := testetcd.Start(t)
	c := e.Client(t)
	s := made(t, c, "")
	keep := filepath.Join(t.TempDir(), "kept")
	e.Stop()
	if err := os.CopyFS(keep, os.DirFS(e.Dir())); err != nil {
		t.Fatal(err)
	}
	e.Restart(t)
	eventually(t, "connected", s.Connected)
	withTopic(t, s)
	e.Stop()
	e.Wipe(t)
	if err := os.CopyFS(e.Dir(), os.DirFS(keep)); err != nil {
		t.Fatal(err)
	}
	e.Restart(t)
	// Nobody waits for the watch, which would resume in silence.
	s.refuses(t, "older state")
	for i := range 20 { // it grows past what was seen: that changes nothing
		put(t, c, "x", string(rune('a'+i)))
	}
	s.refuses(t, "older state")
}

// Whoever writes to a restored etcd before this node sees it hides that its
// revision went back; the history does not fit all the same.
func TestRestoredBackupThatGrewFreezes(t *testing.T) {
	t.Parallel()
	e := testetcd.Start(t)
	c := e.Client(t)
	dir := t.TempDir()
	s := made(t, c, dir)
	keep := filepath.Join(t.TempDir(), "kept")
	e.Stop()
	if err := os.CopyFS(keep, os.DirFS(e.Dir())); err != nil {
		t.Fatal(err)
	}
	e.Restart(t)
	eventually(t, "connected", s.Connected)
	if _, err := s.AllocProducerIDs(t.Context(), 10); err != nil {
		t.Fatal(err)
	}
	withTopic(t, s)
	s.sees(t, "the numbers", func(v *cluster.View) bool { return v.ProducerIDs.Next == 11 })
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	e.Stop()
	e.Wipe(t)
	if err := os.CopyFS(e.Dir(), os.DirFS(keep)); err != nil {
		t.Fatal(err)
	}
	e.Restart(t)
	for i := range 20 {
		put(t, c, "x", string(rune('a'+i)))
	}
	// Another node that remembers nothing takes numbers again, far beyond.
	fresh := run(t, c, "")
	eventually(t, "connected", fresh.Connected)
	if _, err := fresh.EnsureMeta(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := fresh.AllocProducerIDs(t.Context(), 1000); err != nil {
		t.Fatal(err)
	}
	s = run(t, c, dir)
	v := s.sees(t, "a freeze", isFrozen)
	if !strings.Contains(v.Frozen, "another history") || v.Topics.Len() != 1 {
		t.Fatalf("frozen: %q, %d topics", v.Frozen, v.Topics.Len())
	}
	// And it tells the one that could not know.
	fresh.sees(t, "the freeze of another", isFrozen)
	if n := fresh.logs.count("restore-metadata"); n != 1 {
		t.Fatalf("it said %d times what to do", n)
	}
	if _, err := fresh.AllocProducerIDs(t.Context(), 1); !errors.Is(err, cluster.ErrFrozen) {
		t.Fatalf("producer ids: %v", err)
	}
	if _, err := fresh.CreateTopic(t.Context(), "u", 1, 1, nil); !errors.Is(err, cluster.ErrFrozen) {
		t.Fatalf("create: %v", err)
	}
}

// A winner that has not heard yet that another node has frozen the cluster changes nothing.
func TestFreezeStopsWhoHasNotHeardOfIt(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := open(t, c, "") // it follows nothing
	if _, err := s.EnsureMeta(t.Context()); err != nil {
		t.Fatal(err)
	}
	topic, err := s.CreateTopic(t.Context(), "t", 1, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, l := win(t, c, s.Store, 1)
	put(t, c, "frozen", cluster.Freeze{Reason: "an older state"})
	_, err = s.Fenced(l.Token).Apply(t.Context(), []cluster.Change{placement(topic, "t", 0, 1, 0)})
	if !errors.Is(err, cluster.ErrFrozen) {
		t.Fatalf("placement: %v", err)
	}
}

// TestNumbersOfAnOlderEtcd: who takes numbers before it has looked at an etcd that was set back
// gets none that it has had.
func TestNumbersOfAnOlderEtcd(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	for key, take := range map[string]func(running) (int64, error){
		"producer-ids": func(s running) (int64, error) { return s.AllocProducerIDs(t.Context(), 1000) },
		"node-ids":     func(s running) (int64, error) { id, err := s.AllocNodeID(t.Context()); return int64(id), err },
	} {
		s := open(t, c, "") // it follows nothing
		if _, err := s.EnsureMeta(t.Context()); err != nil {
			t.Fatal(err)
		}
		first, err := take(s)
		if err != nil {
			t.Fatal(err)
		}
		put(t, c, key, cluster.Counter{Next: first})
		if again, err := take(s); !errors.Is(err, cluster.ErrFrozen) {
			t.Errorf("%s: %d after %d, %v", key, again, first, err)
		}
	}
}

// TestAnotherClusterIsLeftAlone: a node that was pointed at the etcd of another cluster takes no
// part in that one, whether it has its view or not, and keeps nobody there from changes.
func TestAnotherClusterIsLeftAlone(t *testing.T) {
	t.Parallel()
	e := testetcd.Start(t)
	c, dir := e.Client(t), t.TempDir()
	s := made(t, c, dir)
	ours := s.View().Meta.ClusterID
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Delete(t.Context(), base, withPrefix); err != nil {
		t.Fatal(err)
	}
	theirs := made(t, c, "")

	blank, err := cluster.New(cluster.Options{Client: c, Cluster: "test", ClusterID: ours, ProbeInterval: probeInterval})
	if err != nil {
		t.Fatal(err)
	}
	s = running{blank, new(logs)}
	s.start(t)
	if v := s.sees(t, "the other cluster", func(v *cluster.View) bool { return isFrozen(v) || v.Meta != nil }); !isFrozen(v) {
		t.Error("without its view it follows another cluster")
	}

	var looks atomic.Int32
	stray := e.Client(t)
	stray.KV = told{stray.KV, func(clientv3.Op) { looks.Add(1) }}
	run(t, stray, dir).sees(t, "the freeze", isFrozen)
	from := looks.Load()
	eventually(t, "another look", func() bool { return looks.Load() > from }) // what came of the first is done
	if _, err := theirs.CreateTopic(t.Context(), "t", 1, 1, nil); err != nil {
		t.Errorf("the other cluster: %v", err)
	}
}

// Where nodes are registered and meta is gone, no new cluster is made.
func TestLostMetaIsNotMadeAnew(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	put(t, c, "nodes/1", cluster.Node{Node: 1, Incarnation: "i"})
	s := open(t, c, "")
	if _, err := s.EnsureMeta(t.Context()); !errors.Is(err, cluster.ErrFrozen) {
		t.Fatalf("meta: %v", err)
	}
}

// leaping is the real clock, set forward by what the test adds. Its timers take
// no notice of that.
type leaping struct{ ahead, probes atomic.Int64 }

func (c *leaping) Now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }

func (c *leaping) AfterFunc(d time.Duration, f func()) func() bool {
	if d == probeInterval {
		c.probes.Add(1)
	}
	return time.AfterFunc(d, f).Stop
}

// leap lets days pass, and returns once etcd was asked after them.
func (c *leaping) leap(t *testing.T, days int) {
	t.Helper()
	c.ahead.Add(int64(days) * int64(24*time.Hour))
	from := c.probes.Load()
	eventually(t, "a probe", func() bool { return c.probes.Load() >= from+2 }) // it lies between two pauses
}

// TestTopicLostAfterQuietDays: a node that has followed etcd all the time notices that
// a topic is gone without a tombstone, however long ago the last change was.
func TestTopicLostAfterQuietDays(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		days    []int // that pass between two probes
		restart bool  // of the node, before it sees the loss
		freezes bool
	}{
		"followed":                {days: []int{4, 4}, freezes: true},
		"followed, and restarted": {days: []int{4, 4}, restart: true, freezes: true},
		"suspended":               {days: []int{8}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := testetcd.Start(t)
			c, dir, clock := e.Client(t), t.TempDir(), &leaping{}
			s := openWith(t, c, dir, clock)
			if _, err := s.EnsureMeta(t.Context()); err != nil {
				t.Fatal(err)
			}
			s.start(t)
			eventually(t, "connected", s.Connected)
			withTopic(t, s)
			for _, days := range tt.days {
				clock.leap(t, days)
			}
			if tt.restart {
				s.Close()
			}
			direct, err := clientv3.New(testetcd.ClientConfig(e.Inner()))
			if err != nil {
				t.Fatal(err)
			}
			defer direct.Close()
			e.Cut()
			remove(t, direct, "topics/t")
			e.Mend(t)
			if tt.restart {
				s = openWith(t, c, dir, clock)
				s.start(t)
			}
			v := s.sees(t, "the loss", func(v *cluster.View) bool { return isFrozen(v) || v.Topics.Len() == 0 })
			if isFrozen(v) != tt.freezes || tt.freezes && !strings.Contains(v.Frozen, "topics/t is gone") {
				t.Fatalf("frozen: %q, %d topics", v.Frozen, v.Topics.Len())
			}
		})
	}
}

package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestViewFollowsEtcd(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	put(t, c, "topics/early", `{"topic_id":"E","partitions":1,"replication_factor":1,"surprise":true}`)
	s := made(t, c, "")
	v := s.sees(t, "what was there", topics(1))
	eventually(t, "connected", s.Connected)
	loaded := v.Loaded
	if v.Topics.Get("early").ID != "E" || v.Revision == 0 || v.EtcdClusterID == 0 || loaded == 0 {
		t.Fatalf("view %+v", v)
	}
	put(t, c, "nodes/2", cluster.Node{Node: 2, Incarnation: "i", Kafka: "k:1", State: cluster.StateReady})
	put(t, c, "assignments/early/0", `{"topic_id":"E","replicas":[{"node":2,"id":7,"incarnation":"i"}],"epoch":1,"generation":3}`)
	put(t, c, "status/2", `{"node":2,"leads":{"early":{"0":5}},"lagging":{"early":{"0":[3]}}}`)
	put(t, c, "deleted/X", `{"topic":"x","deleted":"2026-01-01T00:00:00Z"}`)
	put(t, c, "producer-ids", `{"next":1000}`)
	put(t, c, "leader/b", `{"node":2}`)
	put(t, c, "leader/a", `etcdctl elect says hello`)
	put(t, c, "ops/1", `{"op":"drain"}`)
	v = s.sees(t, "all of it", func(v *cluster.View) bool { return len(v.Candidates) == 2 })
	tp := cluster.TopicPartition{Topic: "early", Partition: 0}
	if v.Nodes[2].Kafka != "k:1" || v.Assignments.Get(tp).Generation != 3 || v.Status[2].Leads["early"][0] != 5 ||
		v.Deleted["X"].Topic != "x" || v.ProducerIDs.Next != 1000 || v.Winner.Node != 2 || v.Loaded != loaded {
		t.Fatalf("view %+v", v)
	}
	if _, err := c.Delete(t.Context(), base+"leader/b"); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "the other winner", func(v *cluster.View) bool { return v.Winner != nil && v.Winner.Key == base+"leader/a" })
	if _, err := c.Delete(t.Context(), base+"nodes/2"); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "no node", func(v *cluster.View) bool { return len(v.Nodes) == 0 })
	if v.Nodes[2].Node != 2 {
		t.Fatal("a published view has changed")
	}
}

// TestManyKeysLoadInPages: all as they were at one moment. Else a topic that is deleted between
// two pages would seem to be gone without a tombstone, and freeze the cluster.
func TestManyKeysLoadInPages(t *testing.T) {
	t.Parallel()
	c, dir := testetcd.Start(t).Client(t), t.TempDir()
	const n = 4500
	for i := 0; i < n; i += 100 {
		var ops []clientv3.Op
		for j := range 100 {
			ops = append(ops, clientv3.OpPut(fmt.Sprintf("%stopics/t%d", base, i+j), `{"topic_id":"E","partitions":1,"replication_factor":1}`))
		}
		if _, err := c.Txn(t.Context()).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	s := made(t, c, dir)
	s.sees(t, "all topics", topics(n))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	var first sync.Once
	c.KV = told{c.KV, func(read clientv3.Op) {
		if read.IsGet() {
			first.Do(func() {
				if err := s.DeleteTopic(t.Context(), "t999"); err != nil { // it is on the last page
					t.Error(err)
				}
			})
		}
	}}
	v := run(t, c, dir).sees(t, "the deletion", func(v *cluster.View) bool { return isFrozen(v) || v.Topics.Len() == n-1 })
	if isFrozen(v) {
		t.Errorf("frozen: %s", v.Frozen)
	}
}

func TestNonsenseKeepsTheLastGoodValue(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	dir := t.TempDir()
	put(t, c, "topics/bad", `{"topic_id":"B"}`)
	s := made(t, c, dir)
	put(t, c, "topics/t", `{"topic_id":"T","partitions":3,"replication_factor":1}`)
	s.sees(t, "the topic", topics(1))
	put(t, c, "topics/t", `{"topic_id":"T","partitions":`)
	put(t, c, "topics/u", `{"topic_id":"U","partitions":1,"replication_factor":1}`)
	v := s.sees(t, "a later change", topics(2))
	if v.Topics.Get("t").Partitions != 3 || len(v.Broken) != 2 || !v.IsBroken(cluster.TopicPartition{Topic: "t"}) {
		t.Fatalf("view %+v", v)
	}
	if n := s.logs.count("invalid value in etcd"); n != 2 {
		t.Fatalf("reported %d times", n)
	}
	if err := s.DeleteTopic(t.Context(), "t"); !errors.Is(err, cluster.ErrUnavailable) {
		t.Fatalf("deleting what can't be read: %v", err)
	}
	put(t, c, "topics/t", `{"topic_id":"T","partitions":4,"replication_factor":1}`)
	v = s.sees(t, "it repaired", func(v *cluster.View) bool { return v.Topics.Get("t").Partitions == 4 })
	if len(v.Broken) != 1 {
		t.Fatalf("broken: %v", v.Broken)
	}
}

func TestEtcdAwayAndBack(t *testing.T) {
	t.Parallel()
	e := testetcd.Reserve(t)
	c := e.Client(t)
	dir := t.TempDir()
	s := run(t, c, dir) // away at the start
	if _, err := s.CreateTopic(t.Context(), "t", 1, 1, nil); !errors.Is(err, cluster.ErrUnavailable) {
		t.Fatalf("create without etcd: %v", err)
	}
	if _, err := s.EnsureMeta(t.Context()); !errors.Is(err, cluster.ErrUnavailable) {
		t.Fatalf("meta without etcd: %v", err)
	}
	e.Restart(t)
	eventually(t, "connected", s.Connected)
	if _, err := s.EnsureMeta(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.CreateTopic(t.Context(), "t", 1, 1, nil); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "the topic", topics(1))

	e.Stop() // soon after it came
	eventually(t, "disconnected", func() bool { return !s.Connected() })
	if _, err := s.CreateTopic(t.Context(), "u", 1, 1, nil); !errors.Is(err, cluster.ErrUnavailable) {
		t.Fatalf("create without etcd: %v", err)
	}
	eventually(t, "it to be logged", func() bool {
		return s.logs.count("etcd is unreachable") == 2 && s.logs.count("etcd is back") == 1
	})
	if v := s.View(); v.Topics.Len() != 1 || v.Frozen != "" {
		t.Fatalf("view %+v", v)
	}

	// A node that starts now has the view from its disk.
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	again := run(t, c, dir)
	v := again.View()
	if v.Source != cluster.SourceDisk || v.Topics.Len() != 1 || v.Meta == nil || v.Revision == 0 {
		t.Fatalf("view from disk: %+v", v)
	}
	e.Restart(t)
	again.sees(t, "etcd again", func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd && v.Topics.Len() == 1 })
	put(t, c, "topics/u", `{"topic_id":"U","partitions":1,"replication_factor":1}`)
	again.sees(t, "a change", topics(2))
}

func TestHangingEtcdIsNoticed(t *testing.T) {
	t.Parallel()
	e := testetcd.Start(t)
	c := e.Client(t)
	s := made(t, c, "")
	e.Freeze()
	eventually(t, "disconnected", func() bool { return !s.Connected() })
	e.Thaw()
	eventually(t, "connected", s.Connected)
}

// The watch is with the member that hangs, too.
func TestHangingMemberIsNotEtcdAway(t *testing.T) {
	t.Parallel()
	servers := testetcd.StartCluster(t, 3)
	cfg := testetcd.ClientConfig(servers[0].Endpoint())
	cfg.DialKeepAliveTime = 0 // the connection to it stays
	c, err := clientv3.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := made(t, c, "")
	eventually(t, "connected", s.Connected)
	c.SetEndpoints(servers[0].Endpoint(), servers[1].Endpoint(), servers[2].Endpoint())
	answered := map[uint64]bool{}
	eventually(t, "connections to all members", func() bool {
		resp, err := c.Get(t.Context(), "x")
		if err != nil {
			t.Fatal(err)
		}
		answered[resp.Header.MemberId] = true
		return len(answered) == len(servers)
	})
	servers[0].Freeze()
	others := testetcd.Client(t, servers[1:]...)
	for i := range 3 {
		put(t, others, fmt.Sprintf("topics/t%d", i), `{"topic_id":"T","partitions":1,"replication_factor":1}`)
		s.sees(t, "the change", topics(i+1))
	}
	if !s.Connected() || s.logs.count("etcd is unreachable") != 0 || s.logs.count("reloading the metadata") != 0 {
		t.Fatalf("connected: %v\n%s", s.Connected(), s.logs.all.String())
	}
}

func TestCompactionUnderTheWatch(t *testing.T) {
	t.Parallel()
	e := testetcd.Start(t)
	c := e.Client(t)
	s := made(t, c, "")
	direct, err := clientv3.New(testetcd.ClientConfig(e.Inner()))
	if err != nil {
		t.Fatal(err)
	}
	defer direct.Close()
	e.Cut() // the watch misses what follows, and etcd forgets it
	var rev int64
	for i := range 50 {
		resp, err := direct.Put(t.Context(), fmt.Sprintf("%stopics/t%d", base, i), `{"topic_id":"T","partitions":1,"replication_factor":1}`)
		if err != nil {
			t.Fatal(err)
		}
		rev = resp.Header.Revision
	}
	if _, err := direct.Compact(t.Context(), rev); err != nil {
		t.Fatal(err)
	}
	e.Mend(t)
	s.sees(t, "all topics", topics(50))
}

func TestWatchBesideOneWithAnExpiredToken(t *testing.T) {
	t.Parallel()
	c, expire := testetcd.Start(t).Protect(t)
	if _, err := open(t, c, "").EnsureMeta(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.Watch(clientv3.WithRequireLeader(t.Context()), "x") // another's, which goes on
	expire()
	s := run(t, c, "")
	loaded := s.sees(t, "the cluster", func(v *cluster.View) bool { return v.Meta != nil }).Loaded
	put(t, c, "topics/t", `{"topic_id":"T","partitions":1,"replication_factor":1}`)
	if v := s.sees(t, "the topic", topics(1)); v.Loaded != loaded {
		t.Fatalf("everything was loaded again\n%s", s.logs.all.String())
	}
}

func TestSubscribeCoalesces(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	wake, cancel := s.Subscribe()
	<-wake
	for i := range 10 {
		put(t, c, fmt.Sprintf("topics/t%d", i), `{"topic_id":"T","partitions":1,"replication_factor":1}`)
	}
	s.sees(t, "ten topics", topics(10))
	<-wake
	if len(wake) > 1 {
		t.Fatal("wake-ups pile up")
	}
	cancel()
	cancel()
	ctx, stop := context.WithTimeout(t.Context(), time.Millisecond)
	defer stop()
	if _, err := s.WaitFor(ctx, func(*cluster.View) bool { return false }); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
}

// TestUnreadableViewIsSetAside: view.json lies on a sector that can't be read. etcd has
// what was in it.
func TestUnreadableViewIsSetAside(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem()
	if err := vfs.WriteFileAtomic(mem, "view.json", []byte("{}")); err != nil {
		t.Fatal(err)
	}
	fsys := vfs.NewFail(mem, func(op vfs.Op, name string) error {
		if op == vfs.OpRead && name == "view.json" {
			return syscall.EIO
		}
		return nil
	})
	s, err := cluster.New(cluster.Options{Client: &clientv3.Client{}, Cluster: "test", FS: fsys, Dir: ".", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if v := s.View(); v.Source != cluster.SourceNone {
		t.Errorf("the view is %+v", v)
	}
	if _, err := mem.Stat("view.json.damaged"); err != nil {
		t.Error(err)
	}
}

// TestViewIsWrittenAfterAnError: what the disk has refused is written later, though nothing
// has changed since.
func TestViewIsWrittenAfterAnError(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "missing")
	s := made(t, testetcd.Start(t).Client(t), dir)
	eventually(t, "an error", func() bool { return s.logs.count("cannot write the local copy") == 1 })
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the view on the disk", func() bool { _, err := os.Stat(filepath.Join(dir, "view.json")); return err == nil })
}

func TestDamagedViewIsSetAside(t *testing.T) {
	t.Parallel()
	e := testetcd.Start(t)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "view.json"), []byte(`{"format":1,"base":`), 0o600); err != nil {
		t.Fatal(err)
	}
	s := made(t, e.Client(t), dir)
	if _, err := os.Stat(filepath.Join(dir, "view.json.damaged")); err != nil || s.logs.count("quarantined") != 1 {
		t.Fatalf("%v\n%s", err, s.logs.all.String())
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := cluster.New(cluster.Options{Client: e.Client(t), Cluster: "other", Dir: dir})
	if err == nil {
		t.Fatal("opened another cluster's view")
	}
	if _, err := os.Stat(filepath.Join(dir, "view.json")); err != nil {
		t.Fatalf("a sound file is gone: %v", err)
	}

	// A revision that is too high would freeze the whole cluster.
	name := filepath.Join(dir, "view.json")
	view, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	view[bytes.Index(view, []byte(`"revision":`))+len(`"revision":`)] ^= 1
	if err := os.WriteFile(name, view, 0o600); err != nil {
		t.Fatal(err)
	}
	s = made(t, e.Client(t), dir)
	if s.logs.count("quarantined") != 1 {
		t.Errorf("a flipped bit was not noticed:\n%s", s.logs.all.String())
	}
	s.sees(t, "a view that is not frozen", func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd && v.Frozen == "" })
}

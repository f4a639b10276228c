package testcluster

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestShardCatchesUpUnderLoad: a follower of 500 partitions that is behind the log's start gets in
// sync while all of them are written without a pause. It saturates the machine, so it runs alone.
func TestShardCatchesUpUnderLoad(t *testing.T) {
	long(t)
	s := startSharded(t, 3, func(cfg *node.Config) { cfg.WAL.SizeLimit = 32 * walFileSize })
	s.create("a", 1500)
	s.write("a", 20)
	s.inSync("a", 3)
	s.Stop(3)
	for range 5 { // 75 MB, more than the write-ahead log holds
		s.write("a", 10)
	}
	missed := slices.Clone(s.written["a"])
	var writes atomic.Int64
	stop := meanwhile(func() { s.write("a", 2); writes.Add(1) })
	defer stop()
	s.Restart(3)
	inSync := func() bool {
		topics, err := s.admin.ListTopics(t.Context(), "a")
		whole := 0
		for _, p := range topics["a"].Partitions {
			if len(p.ISR) == 3 {
				whole++
			}
		}
		// Metadata can list a node that has just returned before its lag is known.
		return err == nil && whole == 1500 && s.holdsRecords("a", 3, missed) == nil
	}
	// Catching up takes several rounds, whose duration depends on the machine. So the limit is in writes.
	const mostWrites = 600
	for !inSync() {
		done := writes.Load()
		if done > mostWrites {
			t.Fatalf("node 3 is not in sync after %d writes to each partition", done)
		}
		testwait.True(t, "the next write", func() bool { return writes.Load() > done })
	}
	stop()
	t.Logf("node 3 was in sync after %d writes to each partition", writes.Load())
	if s.metric(t, 3, "raftsman_catchup_received_bytes_total") == 0 {
		t.Error("node 3 has fetched no segments: it was not behind the log's start")
	}
	s.Stop(1)
	s.write("a", 1)
	s.read("a")
}

// TestShardDeletesOnAFullDisk: a topic's files go although no node can create or extend a file.
func TestShardDeletesOnAFullDisk(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	var refused atomic.Int64
	defer full.Store(false)
	s := startSharded(t, 3, func(cfg *node.Config) {
		cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
			grows := op == vfs.OpCreate || op == vfs.OpMkdirAll || op == vfs.OpPreallocate || op == vfs.OpWrite && strings.Contains(name, "/partitions/")
			if !grows || !full.Load() {
				return nil
			}
			refused.Add(1)
			return syscall.ENOSPC
		})
	})
	s.create("a", 3)
	s.create("b", 3)
	s.write("a", 100)
	doomed := s.keys("assignments/a/")
	withFiles := func() (replicas int) {
		for _, a := range doomed {
			for _, r := range a.Replicas {
				replicas += min(1, len(s.segments(r.Node, a)))
			}
		}
		return replicas
	}
	testwait.True(t, "segments on disk", func() bool { return withFiles() == 9 })
	full.Store(true)
	s.write("a", 50)
	s.write("b", 50)
	testwait.True(t, "writes to fail", func() bool { return refused.Load() > 0 })
	_, err := s.admin.DeleteTopic(t.Context(), "a")
	mustSucceed(t, err)
	testwait.True(t, "the files of a to go", func() bool { return withFiles() == 0 })
	full.Store(false)
	for id := int32(1); id <= 3; id++ {
		s.Stop(id)
		s.Restart(id)
	}
	s.write("b", 1)
	s.read("b")
	if n := withFiles(); n > 0 {
		t.Errorf("%d replicas of a have files again", n)
	}
}

// TestRecoverWithoutAnAddition: the only survivor of a shard has never heard of one of its
// partitions. That one starts empty, and the other keeps its records.
func TestRecoverWithoutAnAddition(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 3)
	s.write("a", 5)
	s.inSync("a", 1)
	s.Network.Cut(1, 2)
	s.Network.Cut(1, 3)
	s.create("b", 3)
	s.write("b", 5)
	s.Stop(2)
	s.Stop(3)
	shard := s.assignment("b", 0).Shard
	neighbour := slices.IndexFunc(s.keys("assignments/a/"), func(a cluster.Assignment) bool { return a.Shard == shard })
	if neighbour < 0 {
		t.Fatal("b/0 has a shard to itself")
	}
	testwait.True(t, "the recovery", func() bool { return s.recover(t, 1, "b", 2, 3) == "" })
	testwait.True(t, "both partitions to be served", func() bool {
		ask := kmsg.NewPtrListOffsetsRequest()
		for topic, partition := range map[string]int{"a": neighbour, "b": 0} {
			end := kmsg.ListOffsetsRequestTopicPartition{Partition: int32(partition), CurrentLeaderEpoch: -1, Timestamp: -1}
			ask.Topics = append(ask.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{end}})
		}
		resp, err := ask.RequestWith(t.Context(), s.client.Broker(1))
		return err == nil && !slices.ContainsFunc(resp.Topics, func(got kmsg.ListOffsetsResponseTopic) bool {
			return got.Partitions[0].Offset != map[string]int64{"a": 5, "b": 0}[got.Topic]
		})
	})
}

// restoreMetadata does what `raftsman cluster restore-metadata` does.
func (s *sharded) restoreMetadata(keys cluster.Keys) {
	s.t.Helper()
	evidence := make([]cluster.Evidence, len(s.nodes))
	for i := range evidence {
		testwait.True(s.t, "a node to notice the loss", func() bool {
			return s.metric(s.t, int32(i+1), "raftsman_metadata_frozen") == 1
		})
		_, dump := s.probe(s.t, int32(i+1), "/cluster/view")
		mustSucceed(s.t, json.Unmarshal([]byte(dump), &evidence[i]))
	}
	now, err := cluster.ReadSnapshot(s.t.Context(), s.etcd, keys)
	mustSucceed(s.t, err)
	plan, err := cluster.PlanRestore(keys, now, evidence)
	mustSucceed(s.t, err)
	mustSucceed(s.t, cluster.Restore(s.t.Context(), s.etcd, keys, plan, func(int) {}))
}

// TestEtcdLostInASplit empties etcd, or rolls it back to before a split, at each step of that.
func TestEtcdLostInASplit(t *testing.T) {
	long(t)
	t.Parallel()
	for _, step := range []string{"planned", "sealed", "begun", "ended"} {
		for _, fault := range []string{"emptied", "rolled back"} {
			t.Run(step+", "+fault, func(t *testing.T) {
				t.Parallel()
				loseEtcdInASplit(t, step, fault == "rolled back")
			})
		}
	}
}

func loseEtcdInASplit(t *testing.T, step string, rollBack bool) {
	var birth heldBirth
	s := startSharded(t, 3, birth.tune)
	s.create("a", 9)
	s.write("a", 5)
	source, old := s.assignment("a", 0), t.TempDir()
	s.Etcd.Stop()
	mustSucceed(t, os.CopyFS(old, os.DirFS(s.Etcd.Dir())))
	s.Etcd.Restart(t)
	m := s.metadata(t)
	links := func(change func(a, b int32)) { change(1, 2); change(1, 3); change(2, 3) }
	ended := func() bool {
		shard := valuesOf[cluster.RaftGroup](s, "shards/1000")
		return len(shard) == 1 && shard[0].Split == nil && s.assignment("a", 0).Shard == 1000
	}
	switch step {
	case "planned":
		links(s.Network.Cut)
		s.planSplit(source)
	case "sealed":
		birth.hold(1, 2, 3)
		s.planSplit(source)
		birth.await(t, 1, 2, 3)
	case "begun": // the controller waits for the third replica
		birth.hold(source.Replicas[2].Node)
		s.planSplit(source)
		birth.await(t, source.Replicas[2].Node)
		s.write("a", 5)
	case "ended":
		s.planSplit(source)
		testwait.True(t, "the split to end", ended)
		s.write("a", 5)
	}
	for id := range s.nodes {
		testwait.True(t, "the nodes to know the new shard", func() bool {
			_, dump := s.probe(t, id, "/cluster/view")
			return strings.Contains(dump, "shards/1000")
		})
	}
	if rollBack {
		s.Etcd.Stop()
		s.Etcd.Wipe(t)
		mustSucceed(t, os.CopyFS(s.Etcd.Dir(), os.DirFS(old)))
		s.Etcd.Restart(t)
	} else {
		_, err := s.etcd.Delete(t.Context(), "/raftsman/", clientv3.WithPrefix())
		mustSucceed(t, err)
	}
	links(s.Network.Heal)
	birth.hold()
	s.write("a", 5)
	s.restoreMetadata(m.store.Keys())
	testwait.True(t, "the split to end", ended)
	s.write("a", 5)
	s.read("a")
}

// heldBirth interrupts nodes that take partitions over for shard 1000: the segments are in the new
// replica's directory, and it has no snapshot.
type heldBirth struct{ held, reached [4]atomic.Bool } // by node

func (h *heldBirth) tune(cfg *node.Config) {
	id := cfg.NodeID
	cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
		if op != vfs.OpSyncDir || !strings.Contains(name, "/partitions/100") || !strings.HasSuffix(name, "/log") || !h.held[id].Load() {
			return nil
		}
		h.reached[id].Store(true)
		return syscall.ENOSPC
	})
}

// hold interrupts these nodes, and no others.
func (h *heldBirth) hold(nodes ...int32) {
	for id := range h.held {
		h.held[id].Store(slices.Contains(nodes, int32(id)))
	}
}

func (h *heldBirth) await(t *testing.T, nodes ...int32) {
	t.Helper()
	for _, id := range nodes {
		testwait.True(t, fmt.Sprintf("node %d to link segments", id), h.reached[id].Load)
	}
}

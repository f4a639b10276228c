package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func (s *sharded) assignment(topic string, partition int) cluster.Assignment {
	s.t.Helper()
	return s.keys(fmt.Sprintf("assignments/%s/%d", topic, partition))[0]
}

func (s *sharded) mustOperate(id, op string) {
	s.t.Helper()
	if done := s.operate(id, op); done.State != cluster.OpDone {
		s.t.Fatalf("%s: %s: %s", op, done.State, done.Reason)
	}
}

// meanwhile runs fn again and again until stop is called.
func meanwhile(fn func()) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				fn()
			}
		}
	})
	return sync.OnceFunc(func() { close(done); wg.Wait() })
}

// TestSplitUnderLoad transfers one partition of a shard while it is written and read, and has an open transaction.
func TestSplitUnderLoad(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 9)
	s.create("t", 6)
	s.write("a", 5)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	producer := s.Client(kgo.TransactionalID("across"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	transact := func(value string) {
		for p := range int32(6) {
			mustSucceed(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p, Value: []byte(value)}).FirstErr())
		}
	}
	tail, read, epoch := s.Client(kgo.ConsumeTopics("a"), kgo.FetchMaxWait(100*time.Millisecond)), make([]int, 9), int32(0)
	follow := func() {
		fetches := tail.PollFetches(ctx)
		mustSucceed(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if read[r.Partition]++; int(r.Offset)+1 != read[r.Partition] {
				t.Errorf("a/%d: offset %d is record %d", r.Partition, r.Offset, read[r.Partition])
			}
		})
	}
	var longest time.Duration
	stop := meanwhile(func() {
		began := time.Now()
		s.write("a", 1)
		longest = max(longest, time.Since(began))
		follow()
		if topics, err := s.admin.ListTopics(ctx, "a"); err == nil && topics["a"].Partitions[0].Leader > 0 {
			epoch = max(epoch, topics["a"].Partitions[0].LeaderEpoch)
		}
	})
	defer stop()
	before := s.assignment("a", 0)
	for p, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		mustSucceed(t, producer.BeginTransaction())
		transact(fmt.Sprint(end))
		for _, topic := range []string{"a", "t"} {
			s.mustOperate(fmt.Sprint(topic, p), fmt.Sprintf(`{"kind":"transfer","topic":%q,"partition":%d,"node":%d}`, topic, p, s.assignment(topic, p).Replicas[1].Node))
		}
		transact(fmt.Sprint(end))
		mustSucceed(t, producer.EndTransaction(ctx, end))
	}
	stop()
	t.Logf("the longest write took %v", longest)
	for !slices.Equal(read, s.written["a"]) {
		follow()
	}
	s.read("a")

	after := s.assignment("a", 0)
	topics, err := s.admin.ListTopics(ctx, "a")
	mustSucceed(t, err)
	if now := topics["a"].Partitions[0]; now.Leader != before.Replicas[1].Node || now.LeaderEpoch < epoch || after.Shard == before.Shard {
		t.Errorf("a/0 is %+v in shard %d; it had epoch %d", now, after.Shard, epoch)
	}
	if stayed := slices.DeleteFunc(s.keys("assignments/a/"), func(a cluster.Assignment) bool { return a.Shard != before.Shard }); len(stayed) != 2 || stayed[0].Replicas[0] != before.Replicas[0] {
		t.Errorf("its neighbours: %+v", stayed)
	}
	committed, seen := s.Client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), 0
	for seen < 12 {
		fetches := committed.PollFetches(ctx)
		mustSucceed(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if seen++; string(r.Value) != fmt.Sprint(kgo.TryCommit) {
				t.Errorf("t/%d has an aborted record at offset %d", r.Partition, r.Offset)
			}
		})
	}
	testwait.True(t, "the source to let go", func() bool { return len(s.segments(1, before))+len(s.segments(2, before)) == 0 })
}

// TestSplitWithoutOneNode: a node that misses a split catches up, and the partition then survives another one.
func TestSplitWithoutOneNode(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 9)
	s.write("a", 20)
	nodes := s.assignment("a", 0).Replicas
	s.Stop(nodes[2].Node)
	s.mustOperate("split", fmt.Sprintf(`{"kind":"transfer","topic":"a","partition":0,"node":%d}`, nodes[1].Node))
	s.write("a", 20)
	s.Restart(nodes[2].Node)
	s.Stop(nodes[1].Node)
	s.write("a", 1)
	s.read("a")
}

// TestRollbackAcrossASplit: a disk from before a split is detected, and recovers both shards.
func TestRollbackAcrossASplit(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 6)
	for range 10 { // the source's log gets longer than the new shard's
		s.write("a", 1)
	}
	nodes := s.assignment("a", 0).Replicas
	victim, old := nodes[2].Node, t.TempDir()
	s.Stop(victim)
	mustSucceed(t, os.CopyFS(old, os.DirFS(s.dataDir(victim))))
	s.Restart(victim)
	s.mustOperate("split", fmt.Sprintf(`{"kind":"transfer","topic":"a","partition":0,"node":%d}`, nodes[1].Node))
	for i := range 2 { // and its term higher
		s.mustOperate(fmt.Sprint("source-", i), fmt.Sprintf(`{"kind":"transfer","shard":%d,"node":%d}`, nodes[0].ID, nodes[1-i].Node))
	}
	s.write("a", 1)
	s.inSync("a", victim)
	s.Stop(victim)
	mustSucceed(t, errors.Join(os.RemoveAll(s.dataDir(victim)), os.CopyFS(s.dataDir(victim), os.DirFS(old))))
	s.Restart(victim)
	s.mustOperate("back", fmt.Sprintf(`{"kind":"transfer","topic":"a","partition":0,"node":%d}`, victim))
	s.write("a", 1)
	s.read("a")
}

// TestReassignmentsShareASplit moves two topics' partitions by Kafka's API, and changes a replication factor.
func TestReassignmentsShareASplit(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	mustSucceed(t, s.metadata(t).store.SetRebalance(t.Context(), true)) // it would split shards too
	s.create("a", 9)
	s.create("b", 6)
	s.write("a", 5)
	s.write("b", 5)
	var req kadm.AlterPartitionAssignmentsReq
	for p := range int32(9) {
		req.Assign("a", p, []int32{2, 1})
	}
	results, err := s.admin.AlterPartitionAssignments(t.Context(), req)
	mustSucceed(t, err)
	mustSucceed(t, results.Error())
	testwait.True(t, "the moves to end", func() bool {
		moving, err := s.admin.ListPartitionReassignments(t.Context(), kadm.TopicsSet{"a": {0: {}, 1: {}, 2: {}, 3: {}, 4: {}, 5: {}, 6: {}, 7: {}, 8: {}}})
		return err == nil && len(moving) == 0
	})
	if n := len(s.keys("shards/")); n != 6 {
		t.Errorf("%d shards, want one split of each of three", n)
	}
	s.create("c", 3)
	s.write("c", 2)
	s.mustOperate("fewer", `{"kind":"replication-factor","topic":"c","replication_factor":2}`)
	for topic, want := range map[string]int{"a": 2, "b": 3, "c": 2} {
		for _, a := range s.keys("assignments/" + topic + "/") {
			if len(a.Replicas) != want || topic == "a" && a.Replicas[0].Node != 2 {
				t.Errorf("a partition of %s: %+v", topic, a)
			}
		}
		s.write(topic, 1)
		s.read(topic)
	}
}

func (s *sharded) put(key string, v any) {
	s.t.Helper()
	value, err := cluster.Encode(v)
	mustSucceed(s.t, err)
	_, err = s.etcd.Put(s.t.Context(), "/raftsman/test/"+key, string(value))
	mustSucceed(s.t, err)
}

// planSplit writes the key of shard 1000, which takes a/0 over, as the controller would.
func (s *sharded) planSplit(member cluster.Assignment) cluster.RaftGroup {
	s.t.Helper()
	return s.planShard(member, &cluster.Split{From: member.Shard, At: time.Now(), Partitions: []cluster.SplitPartition{{Slot: member.Slot, TopicID: member.TopicID, Topic: "a"}}})
}

func (s *sharded) planShard(member cluster.Assignment, split *cluster.Split) cluster.RaftGroup {
	s.t.Helper()
	a := cluster.RaftGroup{ID: cluster.ShardID(1000), NextSlot: 100, Split: split,
		Placement: cluster.Placement{Initial: []cluster.Replica{{Node: 1, ID: 999, Incarnation: "none"}}, Epoch: member.Epoch, Generation: member.Generation + 1}}
	for i, r := range member.Replicas {
		r.ID = uint64(1000 + i)
		a.Replicas = append(a.Replicas, r)
	}
	s.put("shards/1000", a)
	return a
}

// holdSplit has a/0 split off, and keeps the controller from ending that: the partition's key is invalid.
func (s *sharded) holdSplit(nodes ...int32) (release func()) {
	s.t.Helper()
	member := s.assignment("a", 0)
	s.put("assignments/a/0", "held")
	for _, r := range s.planSplit(member).Replicas {
		testwait.True(s.t, "the new shard to begin", func() bool { return !slices.Contains(nodes, r.Node) || s.holds(r.Node, r.ID) })
	}
	return func() { s.put("assignments/a/0", member) }
}

// TestSplitGoesOnWithoutEtcd: a node that has never seen the new shard's key makes its majority.
func TestSplitGoesOnWithoutEtcd(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 9)
	s.write("a", 5)
	s.Stop(3)
	release := s.holdSplit(1, 2)
	s.write("a", 5)
	s.Etcd.Cut()
	s.launch(3)
	testwait.True(t, "node 3 to begin the new shard", func() bool { return s.holds(3, 1000) || s.holds(3, 1001) || s.holds(3, 1002) })
	s.Stop(2)
	s.write("a", 5)
	s.Etcd.Mend(t)
	s.Restart(2)
	release()
	testwait.True(t, "the split to end", func() bool { return valuesOf[cluster.RaftGroup](s, "shards/1000")[0].Split == nil })
	s.read("a")
}

// TestRecoverInASplit loses two of three nodes for good while a split is open. The survivor has begun
// the new shard, has got halfway with that, or has not even seen the seal.
func TestRecoverInASplit(t *testing.T) {
	t.Parallel()
	for _, survivor := range []string{"begun", "halfway", "unsealed"} {
		t.Run(survivor, func(t *testing.T) {
			t.Parallel()
			var birth heldBirth
			s := startSharded(t, 3, birth.tune)
			s.create("a", 3)
			s.write("a", 5)
			s.inSync("a", 1)
			var release func()
			switch survivor {
			case "begun":
				release = s.holdSplit(1, 2, 3)
				s.write("a", 5)
				s.inSync("a", 1)
			case "halfway":
				birth.hold(1)
				release = s.holdSplit(2, 3)
				birth.await(t, 1)
				s.Stop(1)
				birth.hold()
			default:
				s.Stop(1)
				release = s.holdSplit(2, 3)
			}
			s.Stop(2)
			s.Stop(3)
			if survivor != "begun" {
				s.Restart(1)
			}
			release()
			testwait.True(t, "a/0 to be recovered in its new shard", func() bool {
				s.recover(t, 1, "a", 2, 3) // refused until the nodes are known to be gone
				return valuesOf[cluster.RaftGroup](s, "shards/1000")[0].Split == nil && s.survivor(t, 1, "a").Leader == 1
			})
			if got := s.survivor(t, 1, "a").HighWatermark; got != int64(s.written["a"][0]) {
				t.Errorf("a/0 ends at %d, want %d", got, s.written["a"][0])
			}
		})
	}
}

package testcluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// createAlone creates a topic whose partitions have their own raft groups, and may join shards.
func (s *sharded) createAlone(topic string, partitions int32) {
	s.t.Helper()
	_, err := s.admin.CreateTopic(s.t.Context(), partitions, 3, map[string]*string{"raftsman.shared": kadm.StringPtr("false")}, topic)
	mustSucceed(s.t, err)
	s.written[topic] = make([]int, partitions)
	s.write(topic, 1)
	altered, err := s.admin.AlterTopicConfigs(s.t.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "raftsman.shared"}}, topic)
	mustSucceed(s.t, err)
	mustSucceed(s.t, altered[0].Err)
}

// TestMergeUnderLoad merges shards, and partitions with their own raft groups, during writes and a transaction.
func TestMergeUnderLoad(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 6)
	s.createAlone("old", 3)
	s.createAlone("t", 3)
	before := s.keys("assignments/old/")
	producer := s.Client(kgo.TransactionalID("across"), kgo.TransactionTimeout(5*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	transact := func(end kgo.TransactionEndTry) {
		for p := range int32(3) {
			mustSucceed(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: p, Value: fmt.Append(nil, end)}).FirstErr())
		}
	}
	stop := meanwhile(func() { s.write("a", 1); s.write("old", 1) })
	defer stop()
	for i, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		mustSucceed(t, producer.BeginTransaction())
		transact(end)
		s.mustOperate(fmt.Sprint("merge-", i), []string{`{"kind":"merge","topic":"t"}`, `{"kind":"merge","all_topics":true}`}[i])
		transact(end)
		mustSucceed(t, producer.EndTransaction(t.Context(), end))
	}
	stop()
	for _, a := range before {
		for _, r := range a.Replicas {
			s.awaitFreed(t, r.Node, r.ID)
		}
	}
	for id := range int32(3) {
		s.Stop(id + 1)
		s.Restart(id + 1)
	}
	s.read("a")
	s.read("old")
	committed, seen := s.Client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().At(1)), kgo.FetchIsolationLevel(kgo.ReadCommitted())), 0
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for seen < 6 {
		committed.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if seen++; string(r.Value) != fmt.Sprint(kgo.TryCommit) {
				t.Errorf("t/%d has an aborted record at offset %d", r.Partition, r.Offset)
			}
		})
		mustSucceed(t, ctx.Err())
	}
}

// planMerge writes the key of shard 1000, which takes a/0 and old/0 over. Unlike the controller, it does
// not wait for all nodes. Both must be alone in their raft groups.
func (s *sharded) planMerge(a, old cluster.Assignment) {
	s.t.Helper()
	s.planShard(a, &cluster.Split{At: time.Now().Add(-time.Minute), Partitions: []cluster.SplitPartition{
		{Slot: 1, TopicID: old.TopicID, Topic: "old"}, {Slot: 2, TopicID: a.TopicID, Topic: "a", FromShard: a.Shard, FromSlot: a.Slot},
	}})
}

func (s *sharded) awaitMerged() {
	s.t.Helper()
	testwait.True(s.t, "the merge to end, and its source to be removed", func() bool {
		shards := valuesOf[cluster.RaftGroup](s, "shards/")
		return len(shards) == 1 && shards[0].Split == nil
	})
}

// startMergeable returns a cluster for planMerge, in which node 3 has all records.
func startMergeable(t *testing.T) *sharded {
	s := startSharded(t, 3)
	mustSucceed(t, s.metadata(t).store.SetRebalance(t.Context(), true))
	s.create("a", 1)
	s.createAlone("old", 1)
	for _, topic := range []string{"a", "old"} {
		s.write(topic, 20)
		s.awaitApplied(3, topic)
	}
	return s
}

// awaitApplied waits until a node has all records of a topic's first partition.
func (s *sharded) awaitApplied(node int32, topic string) {
	s.t.Helper()
	testwait.True(s.t, "the node to have all records", func() bool { return s.survivor(s.t, node, topic).HighWatermark == int64(s.written[topic][0]) })
}

// TestMergeGoesOnWithoutEtcd: a node that has never seen the new shard's key makes its majority.
func TestMergeGoesOnWithoutEtcd(t *testing.T) {
	t.Parallel()
	s := startMergeable(t)
	s.Stop(3)
	a, old := s.assignment("a", 0), s.assignment("old", 0)
	s.put("assignments/a/0", "held") // the controller cannot end the merge while these keys are invalid
	s.put("assignments/old/0", "held")
	s.planMerge(a, old)
	begun := func(node int32) {
		testwait.True(t, "the new shard to begin", func() bool {
			return slices.ContainsFunc([]uint64{1000, 1001, 1002}, func(id uint64) bool { return s.holds(node, id) })
		})
	}
	begun(1)
	begun(2)
	s.Etcd.Cut()
	s.launch(3)
	begun(3)
	s.Stop(2)
	s.write("a", 5)
	s.write("old", 5)
	s.Etcd.Mend(t)
	s.put("assignments/a/0", a)
	s.put("assignments/old/0", old)
	s.awaitMerged()
	s.read("a")
	s.read("old")
}

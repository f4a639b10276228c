package testcluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// sharded is a cluster with one shard for each node, and what was written to it.
type sharded struct {
	*Cluster
	t       *testing.T
	client  *kgo.Client
	admin   *kadm.Client
	etcd    *clientv3.Client
	written map[string][]int // records, by topic and partition
}

func startSharded(t *testing.T, nodes int, tunes ...func(*node.Config)) *sharded {
	c := Start(t, nodes, func(cfg *node.Config) {
		cfg.ShardsPerNode, cfg.AutoCreateTopics = 1, false
		cfg.WAL.SizeLimit = 8 * walFileSize
		for _, tune := range tunes {
			tune(cfg)
		}
	})
	s := &sharded{Cluster: c, t: t, written: map[string][]int{}, etcd: c.Etcd.Client(t)}
	s.client = c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.admin = kadm.NewClient(s.client)
	return s
}

func (s *sharded) create(topic string, partitions int32) {
	s.t.Helper()
	_, err := s.admin.CreateTopic(s.t.Context(), partitions, 3, nil, topic)
	mustSucceed(s.t, err)
	s.written[topic] = make([]int, partitions)
}

func valueOf(topic string, partition, offset int) []byte {
	return fmt.Appendf(nil, "%-1000s", fmt.Sprint(topic, "/", partition, "/", offset))
}

// write appends records of 1,000 bytes to each partition.
func (s *sharded) write(topic string, each int) {
	s.t.Helper()
	var records []*kgo.Record
	for range each {
		for p := range s.written[topic] {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(p), Value: valueOf(topic, p, s.written[topic][p])})
			s.written[topic][p]++
		}
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	mustSucceed(s.t, s.client.ProduceSync(ctx, records...).FirstErr())
}

// read finds each record once, at its offset.
func (s *sharded) read(topic string) {
	s.t.Helper()
	client := s.Client(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	for next := make([]int, len(s.written[topic])); !slices.Equal(next, s.written[topic]); {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if p := int(r.Partition); int(r.Offset) != next[p] || !bytes.Equal(r.Value, valueOf(topic, p, next[p])) {
				s.t.Fatalf("%s/%d has %.30s at offset %d, want record %d", topic, p, r.Value, r.Offset, next[p])
			}
			next[r.Partition]++
		})
		if ctx.Err() != nil {
			s.t.Fatalf("%s: read %v of %v", topic, next, s.written[topic])
		}
	}
}

// keys returns the assignments below a prefix.
func (s *sharded) keys(prefix string) []cluster.Assignment {
	s.t.Helper()
	return valuesOf[cluster.Assignment](s, prefix)
}

func valuesOf[T any](s *sharded, prefix string) (all []T) {
	s.t.Helper()
	resp, err := s.etcd.Get(s.t.Context(), "/raftsman/test/"+prefix, clientv3.WithPrefix())
	mustSucceed(s.t, err)
	all = make([]T, len(resp.Kvs))
	for i, kv := range resp.Kvs {
		mustSucceed(s.t, textio.Unmarshal(kv.Value, &all[i]))
	}
	return all
}

func (s *sharded) operate(id, op string) (done cluster.Op) {
	s.t.Helper()
	key := "/raftsman/test/ops/" + id
	_, err := s.etcd.Put(s.t.Context(), key, op)
	mustSucceed(s.t, err)
	testwait.True(s.t, op, func() bool {
		resp, err := s.etcd.Get(s.t.Context(), key)
		return err == nil && textio.Unmarshal(resp.Kvs[0].Value, &done) == nil && done.State.Final()
	})
	return done
}

// inSync waits until a node has all of a topic.
func (s *sharded) inSync(topic string, id int32) {
	s.t.Helper()
	testwait.For(s.t, fmt.Sprintf("node %d to have %s", id, topic), func() error { return s.holdsRecords(topic, id, s.written[topic]) })
}

// holdsRecords asks a node whether it stores at least so many records of each partition.
func (s *sharded) holdsRecords(topic string, id int32, records []int) error {
	dirs, err := s.admin.DescribeBrokerLogDirs(s.t.Context(), id, nil)
	whole := 0
	dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
		if p.Topic == topic && p.Size >= 1000*int64(records[p.Partition]) {
			whole++
		}
	})
	if err == nil && whole != len(records) {
		return fmt.Errorf("%d of %d partitions are complete", whole, len(records))
	}
	return err
}

// segments returns a node's segment files of a partition.
func (s *sharded) segments(id int32, a cluster.Assignment) []string {
	i := slices.IndexFunc(a.Replicas, func(r cluster.Replica) bool { return r.Node == id })
	files, err := filepath.Glob(filepath.Join(s.Member(id).cfg.DataDir, "partitions", fmt.Sprint(a.Replicas[i].ID), strconv.Itoa(int(a.Slot))+"*", "log", "*.log"))
	mustSucceed(s.t, err)
	return files
}

func TestShardsServeAndSurvive(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 30)
	s.create("b", 6)
	s.write("a", 3)
	s.write("b", 3)
	members := map[int32]int{}
	for _, a := range s.keys("assignments/") {
		members[a.Shard]++
	}
	for _, shard := range s.keys("shards/") {
		if n := members[int32(shard.Replicas[0].ID)]; n != 12 {
			t.Fatalf("partitions by shard: %v", members)
		}
	}
	if len(members) != 3 {
		t.Fatalf("partitions by shard: %v", members)
	}

	// The shards must stay whole, but the balancer would split one to give node 3 its share of leaderships.
	_, err := s.etcd.Put(t.Context(), "/raftsman/test/config/rebalance", `{"paused":true}`)
	mustSucceed(t, err)

	// Node 3 misses a new topic, a deletion, and more than the log keeps.
	doomed := s.keys("assignments/b/")
	s.write("b", 100)
	s.Stop(3)
	s.create("c", 4)
	s.write("c", 2)
	for range 10 {
		s.write("a", 60)
	}
	_, err = s.admin.DeleteTopic(t.Context(), "b")
	mustSucceed(t, err)
	s.Restart(3)
	s.inSync("a", 3)
	s.inSync("c", 3)
	testwait.True(t, "the files of b to go", func() bool {
		return !slices.ContainsFunc(doomed, func(a cluster.Assignment) bool {
			return len(s.segments(1, a))+len(s.segments(2, a))+len(s.segments(3, a)) > 0
		})
	})

	// Each replica loses a segment of another member of one shard.
	all := s.keys("assignments/a/")
	all = slices.DeleteFunc(all, func(a cluster.Assignment) bool { return a.Shard != all[0].Shard })
	for id := int32(1); id <= 3; id++ {
		testwait.True(t, "segments on disk", func() bool { return len(s.segments(id, all[id])) > 0 })
		s.Stop(id)
	}
	for id := int32(1); id <= 3; id++ {
		mustSucceed(t, os.Truncate(s.segments(id, all[id])[0], 10))
		s.launch(id)
	}
	s.write("a", 1)
	s.read("a")
	s.read("c")

	_, err = s.admin.DeleteTopics(t.Context(), "a", "c")
	mustSucceed(t, err)
	testwait.True(t, "the empty shards to go", func() bool {
		dirs, _ := filepath.Glob(filepath.Join(s.dir, "*", "partitions", "*", "replica.json"))
		return len(s.keys("shards/")) == 0 && len(dirs) == 0
	})
}

// TestShardDeletesWithoutAMajority: a tombstone frees the space on the only node that is left.
func TestShardDeletesWithoutAMajority(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 3)
	s.create("b", 3)
	s.write("a", 100)
	s.write("b", 1)
	doomed := s.assignment("a", 0)
	testwait.True(t, "segments on disk", func() bool { return len(s.segments(1, doomed)) > 0 })
	s.Stop(2)
	s.Stop(3)
	mustSucceed(t, s.metadata(t).store.DeleteTopic(t.Context(), "a"))
	testwait.True(t, "the files of a to go", func() bool { return len(s.segments(1, doomed)) == 0 })
	s.launch(2)
	s.Restart(3)
	s.write("b", 1)
	s.read("b")
}

func TestShardsMoveAsAWhole(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 4)
	s.create("a", 16)
	s.write("a", 20)
	if op := s.operate("leave", `{"kind":"decommission","node":4}`); op.State != cluster.OpDone {
		t.Fatalf("%+v", op)
	}
	testwait.True(t, "the partitions' keys to follow, and node 4 to be empty", func() bool {
		dirs, _ := filepath.Glob(filepath.Join(s.dir, "4", "partitions", "*", "replica.json"))
		return len(dirs) == 0 && !slices.ContainsFunc(s.keys("assignments/"), func(a cluster.Assignment) bool {
			return slices.ContainsFunc(a.Replicas, func(r cluster.Replica) bool { return r.Node == 4 })
		})
	})

	s.Stop(2)
	mustSucceed(t, os.RemoveAll(s.Member(2).cfg.DataDir))
	s.Restart(2)
	s.write("a", 1)
	s.inSync("a", 2)
	s.read("a")
}

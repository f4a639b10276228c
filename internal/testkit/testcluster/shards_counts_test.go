package testcluster

import (
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestRequestMakesOneEntryPerShard(t *testing.T) {
	t.Parallel()
	const shards, requests = 2, 20
	s := startSharded(t, 3, func(cfg *node.Config) { cfg.ShardsPerNode = shards })
	s.create("a", 600)
	s.write("a", 1)
	batches := kmsg.ProduceRequestTopic{Topic: "a"}
	testwait.True(t, "the preferred leaders", func() bool {
		topics, err := s.admin.ListTopics(t.Context(), "a")
		batches.TopicID, batches.Partitions = topics["a"].ID, nil
		for _, p := range topics["a"].Partitions {
			if p.Leader == 1 && p.Replicas[0] == 1 {
				batches.Partitions = append(batches.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p.Partition, Records: Batch(func(*kmsg.RecordBatch) {}, "v")})
			}
		}
		return err == nil && len(batches.Partitions) == 200
	})
	const entries = "raftsman_commit_seconds_count"
	whole := 0
	for range requests {
		before := s.metric(t, 1, entries)
		req := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{batches}}
		resp, err := req.RequestWith(t.Context(), s.client.Broker(1))
		mustSucceed(t, err)
		for _, p := range resp.Topics[0].Partitions {
			mustSucceed(t, kerr.ErrorForCode(p.ErrorCode))
		}
		if s.metric(t, 1, entries)-before == shards {
			whole++
		}
	}
	// A proposer that is still awake from the request before may take a part early.
	if whole < requests*4/5 {
		t.Errorf("%d of %d requests made one entry in each shard", whole, requests)
	}
}

// TestGoroutinesDoNotGrowWithPartitions counts those of the process, and so runs alone.
func TestGoroutinesDoNotGrowWithPartitions(t *testing.T) {
	s := startSharded(t, 3)
	s.create("few", 3)
	s.write("few", 1)
	before := runtime.NumGoroutine()
	s.create("many", 600)
	s.write("many", 1)
	for id := range s.nodes {
		s.inSync("many", id)
	}
	const connections = 50 // what those that were opened meanwhile may take
	testwait.True(t, "as few goroutines as with three partitions", func() bool { return runtime.NumGoroutine() <= before+connections })
}

package testcluster

import (
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestRequestMakesOneEntryPerShard(t *testing.T) {
	t.Parallel()
	const shards, requests = 2, 20
	s := startSharded(t, 3, func(cfg *node.Config) { cfg.ShardsPerNode = shards })
	s.create("a", 600)
	s.write("a", 1)
	batches := s.batchesForNode1("a", 200)
	const entries = "raftsman_commit_seconds_count"
	whole := 0
	for range requests {
		before := s.metric(t, 1, entries)
		s.produceAtNode1(batches)
		if s.metric(t, 1, entries)-before == shards {
			whole++
		}
	}
	// A proposer that is still awake from the request before may take a part early.
	if whole < requests*4/5 {
		t.Errorf("%d of %d requests made one entry in each shard", whole, requests)
	}
}

// TestStepsOfARequest guards the cost of ordinary load with the default number of shards. A request needs one
// entry, and an fsync on the leader and on one follower. The other follower takes several entries at a time.
func TestStepsOfARequest(t *testing.T) {
	if !simtest.Active() {
		t.Skip("on a real clock, slow commits add steps")
	}
	t.Parallel()
	const requests = 200
	s := startSharded(t, 3, func(cfg *node.Config) { cfg.ShardsPerNode = 0 })
	s.create("a", 15)
	s.write("a", 1)
	batches := s.batchesForNode1("a", 5)
	total := func(metric string) (sum float64) {
		for id := range s.nodes {
			sum += s.metric(t, id, metric)
		}
		return sum
	}
	limits := map[string]float64{
		"raftsman_commit_seconds_count": 1, "raftsman_wal_fsyncs_total": 2.3, `raftsman_raftnet_frames_total{class="data",direction="sent"}`: 2.6,
	}
	before := map[string]float64{}
	for metric := range limits {
		before[metric] = total(metric)
	}
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for range requests {
		<-tick.C
		s.produceAtNode1(batches)
	}
	for metric, limit := range limits {
		if each := (total(metric) - before[metric]) / requests; each < 1 || each > limit {
			t.Errorf("%s grew by %.2f for each request, want 1 to %v", metric, each, limit)
		}
	}
}

// batchesForNode1 waits until node 1 leads its share of a topic, and returns a batch for each of those partitions.
func (s *sharded) batchesForNode1(topic string, share int) kmsg.ProduceRequestTopic {
	batches := kmsg.ProduceRequestTopic{Topic: topic}
	testwait.True(s.t, "the preferred leaders", func() bool {
		topics, err := s.admin.ListTopics(s.t.Context(), topic)
		batches.TopicID, batches.Partitions = topics[topic].ID, nil
		for _, p := range topics[topic].Partitions {
			if p.Leader == 1 && p.Replicas[0] == 1 {
				batches.Partitions = append(batches.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p.Partition, Records: Batch(func(*kmsg.RecordBatch) {}, "v")})
			}
		}
		return err == nil && len(batches.Partitions) == share
	})
	return batches
}

func (s *sharded) produceAtNode1(batches kmsg.ProduceRequestTopic) {
	s.t.Helper()
	req := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{batches}}
	resp, err := req.RequestWith(s.t.Context(), s.client.Broker(1))
	mustSucceed(s.t, err)
	for _, p := range resp.Topics[0].Partitions {
		mustSucceed(s.t, kerr.ErrorForCode(p.ErrorCode))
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

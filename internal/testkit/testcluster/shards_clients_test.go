package testcluster

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// described is what one node's Metadata says about a/0. Its leader is -1 if the node names none.
func (s *sharded) described(id int32) kmsg.MetadataResponseTopicPartition {
	ask := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: text("a")}}}
	if resp, err := ask.RequestWith(s.t.Context(), s.client.Broker(int(id))); err == nil {
		for _, p := range resp.Topics[0].Partitions {
			if p.Partition == 0 {
				return p
			}
		}
	}
	return kmsg.MetadataResponseTopicPartition{Leader: -1}
}

// TestClientStateSurvivesASplit: a producer's sequence, a fetch session and a leader epoch from
// before a split all mean the same after it.
func TestClientStateSurvivesASplit(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 6)
	source, producer := s.assignment("a", 0), rawProducer{t, s.client, "a"}
	leader := source.Replicas[0].Node
	lead := func(op string) {
		s.mustOperate(op, fmt.Sprintf(`{"kind":"transfer","shard":%d,"node":%d}`, s.assignment("a", 0).Shard, leader))
		for id := range s.nodes {
			testwait.True(t, "all nodes to name the leader", func() bool { return s.described(id).Leader == leader })
		}
	}
	s.write("a", 1)
	lead("before")
	first := sequenced(900, 0, "before", "the split")
	producer.want("the first batch", first, nil, 1)
	epoch := s.described(leader).LeaderEpoch

	topics, err := s.admin.ListTopics(t.Context(), "a")
	mustSucceed(t, err)
	session, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	wanted.FetchOffset, wanted.PartitionMaxBytes = 3, 1<<20
	session.SessionEpoch, session.Topics = 0, []kmsg.FetchRequestTopic{{Topic: "a", TopicID: topics["a"].ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	fetch := func() (records []byte) {
		resp, err := session.RequestWith(t.Context(), s.client.Broker(int(leader)))
		mustSucceed(t, err)
		if resp.ErrorCode != 0 || resp.SessionID == 0 {
			t.Fatalf("fetch %d has no session: %v", session.SessionEpoch, kerr.ErrorForCode(resp.ErrorCode))
		}
		session.SessionID, session.SessionEpoch, session.Topics = resp.SessionID, session.SessionEpoch+1, nil
		for _, topic := range resp.Topics {
			records = topic.Partitions[0].RecordBatches
		}
		return records
	}
	fetch()

	s.planSplit(source)
	testwait.True(t, "the split to end", func() bool {
		return s.assignment("a", 0).Shard == 1000 && valuesOf[cluster.RaftGroup](s, "shards/1000")[0].Split == nil
	})
	lead("after")
	producer.want("the first batch again", first, nil, 1)
	producer.want("the next batch", sequenced(900, 2, "after it"), nil, 3)
	testwait.True(t, "the session to get the next batch", func() bool { return bytes.Contains(fetch(), []byte("after it")) })

	var ask kadm.OffsetForLeaderEpochRequest
	ask.Add("a", 0, epoch)
	ends, err := s.admin.OffsetForLeaderEpoch(t.Context(), ask)
	mustSucceed(t, err)
	if end := ends["a"][0]; end.Err != nil || end.LeaderEpoch != epoch || end.EndOffset != 3 {
		t.Errorf("epoch %d ends with %+v, want offset 3", epoch, end)
	}
}

// TestEpochsOfANodeThatMissedASplit: the source's term is above the new shard's when the node returns
// and comes to lead the source. Clients would ignore the new shard if they got that term as an epoch.
func TestEpochsOfANodeThatMissedASplit(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("a", 6)
	s.write("a", 1)
	source := s.assignment("a", 0)
	away := source.Replicas[2].Node
	s.inSync("a", away)
	s.Stop(away)
	s.mustOperate("split", fmt.Sprintf(`{"kind":"transfer","topic":"a","partition":0,"node":%d}`, source.Replicas[1].Node))
	for i := range 6 {
		s.mustOperate(fmt.Sprint("source-", i), fmt.Sprintf(`{"kind":"transfer","shard":%d,"node":%d}`, source.Shard, source.Replicas[1-i%2].Node))
	}

	var epochs []int32
	ask := func() {
		if p := s.described(away); p.Leader > 0 {
			epochs = slices.Compact(append(epochs, p.LeaderEpoch))
		}
	}
	s.launch(away)
	stop := meanwhile(ask)
	defer stop()
	s.waitReady(away)
	s.mustOperate("back", fmt.Sprintf(`{"kind":"transfer","shard":%d,"node":%d}`, source.Shard, away))
	s.write("a", 1)
	stop()
	testwait.True(t, "the node to name the new shard's leader and epoch", func() bool {
		ask()
		here := s.described(away)
		return here.Leader > 0 && len(epochs) > 0 && epochs[len(epochs)-1] == s.described(here.Leader).LeaderEpoch
	})
	if !slices.IsSorted(epochs) {
		t.Errorf("node %d gave a/0 the epochs %v", away, epochs)
	}
	s.read("a")
}

package testcluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	sharestate "github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// stateProbe reads and changes the state of the share group "g" in partition 0 of a topic.
type stateProbe struct {
	*sharded
	topic string
	id    [16]byte
}

func (s *sharded) probeState(topic string) stateProbe {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
	}}
	p := stateProbe{sharded: s, topic: topic}
	testwait.For(s.t, "the group's start", func() error {
		// kgo would send every attempt to the first coordinator. A description makes it find the current one.
		_, _ = s.admin.DescribeShareGroups(s.t.Context(), "g")
		resp, err := req.RequestWith(s.t.Context(), s.client)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			p.id = t.TopicID
		}
		return errors.Join(errorsIn(resp)...)
	})
	return p
}

// visit acquires all that a node offers, accepts the given offsets, and releases the rest.
func (p stateProbe) visit(at int32, accept ...int64) (acquired []int64, err error) {
	w := dialWire(p.t, p.Brokers()[at-1], nil, nil)
	req := &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: new("m"), MaxWaitMillis: 2000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: p.id, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}}
	resp := w.ask(p.t, req).(*kmsg.ShareFetchResponse)
	if err := errors.Join(errorsIn(resp)...); err != nil || len(resp.Topics) == 0 {
		return nil, err
	}
	last := &req.Topics[0].Partitions[0]
	for _, r := range resp.Topics[0].Partitions[0].AcquiredRecords {
		for o := r.FirstOffset; o <= r.LastOffset; o++ {
			if acquired = append(acquired, o); slices.Contains(accept, o) {
				last.AcknowledgementBatches = append(last.AcknowledgementBatches,
					kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: o, LastOffset: o, AcknowledgeTypes: []int8{sharestate.Accept}})
			}
		}
	}
	req.ShareSessionEpoch = -1
	for _, t := range w.ask(p.t, req).(*kmsg.ShareFetchResponse).Topics {
		err = kerr.ErrorForCode(t.Partitions[0].AcknowledgeErrorCode)
	}
	return acquired, err
}

// take returns the first delivery from the given nodes, once the offsets are accepted. A later delivery
// may lack them, because an acknowledgement that fails in a change of leader can still be stored.
func (p stateProbe) take(nodes []int32, accept ...int64) (acquired []int64) {
	p.t.Helper()
	testwait.For(p.t, "records", func() (err error) {
		for _, id := range nodes {
			var got []int64
			if got, err = p.visit(id, accept...); len(acquired) == 0 {
				acquired = got
			}
			if err == nil && len(acquired) > 0 {
				return nil
			}
		}
		return errors.Join(errors.New("none"), err)
	})
	return acquired
}

func TestShareStateOutlivesItsRaftGroup(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3, ShortLease)
	s.create("other", 6)
	s.createAlone("q", 3)
	s.write("q", 5)
	mustSucceed(t, alterConfig(t, s.client, kmsg.ConfigResourceTypeGroupConfig, "g", "share.delivery.count.limit", "10"))
	p, want := s.probeState("q"), []int64{0, 1, 2, 3, 4, 5}
	for i, event := range []func(){
		func() {},
		func() { s.mustOperate("merge", `{"kind":"merge","all_topics":true}`) },
		func() {
			s.mustOperate("split", fmt.Sprintf(`{"kind":"transfer","topic":"q","partition":0,"node":%d}`, s.assignment("q", 0).Replicas[1].Node))
		},
		func() {
			s.Etcd.Stop()
			for id := range int32(3) {
				s.Stop(id + 1)
				s.Restart(id + 1)
			}
		},
	} {
		event()
		if got := p.take([]int32{1, 2, 3}, want[1]); !slices.Equal(got, want) {
			t.Fatalf("after event %d: acquired %v, want %v", i, got, want)
		}
		want = slices.Delete(want, 1, 2)
	}
}

func TestDeposedLeaderDeliversNothing(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3, func(cfg *node.Config) { cfg.LeaderLease = 5 * time.Second })
	s.create("q", 1)
	s.write("q", 2)
	p := s.probeState("q")
	p.take([]int32{1, 2, 3}, 0)
	old := leaderOf(s.Cluster, s.client, "q")
	others := slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return id == old })
	for _, id := range others {
		s.Network.Cut(old, id)
		defer s.Network.Heal(old, id)
	}
	p.take(others, 1)
	if got, _ := p.visit(old); len(got) > 0 {
		t.Errorf("the former leader delivers %v, which its successor has confirmed", got)
	}
}

func TestShareGroupReadsTieredRecords(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 1)
	s.createTiered("q", 1)
	s.writeCold("q", 3)
	s.probeState("q")
	worker, next := s.Client(kgo.ShareGroup("g"), kgo.ConsumeTopics("q"), kgo.FetchMaxWait(100*time.Millisecond)), 0
	defer time.AfterFunc(time.Minute, worker.Close).Stop()
	for next < s.written["q"][0] {
		fetches := worker.PollFetches(t.Context())
		mustSucceed(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if !slices.Equal(r.Value, valueOf("q", 0, next)) {
				t.Fatalf("got offset %d, want %d", r.Offset, next)
			}
			next++
		}
	}
}

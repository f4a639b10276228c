package kafkacmd

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestGroupIsFoundAfterASlowElection(t *testing.T) {
	var elected atomic.Bool
	addr := testkafka.Listen(t, func() testkafka.Handler {
		return func(_ kmsg.Request, resp kmsg.Response) bool {
			switch r := resp.(type) {
			case *kmsg.FindCoordinatorResponse:
				if !elected.Swap(true) {
					<-t.Context().Done()
					return false
				}
			case *kmsg.DescribeGroupsResponse:
				r.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "g", State: "Empty"}}
			}
			return true
		}
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RequestTimeoutOverhead(time.Second))
	expect.NoError(t, err)
	defer client.Close()
	g, err := knownGroup(t.Context(), kadm.NewClient(client), "g")
	expect.That(g.State, err).Is(t, "Empty", nil)
}

func TestCommitOutlastsAFrozenCoordinator(t *testing.T) {
	t.Parallel()
	replaced := time.Now().Add(groupCommitTimeout + 500*time.Millisecond)
	var committed atomic.Int64
	addr := testkafka.Listen(t, func() testkafka.Handler {
		return func(req kmsg.Request, resp kmsg.Response) bool {
			if r, ok := resp.(*kmsg.OffsetCommitResponse); ok {
				if time.Now().Before(replaced) {
					<-t.Context().Done()
					return false
				}
				committed.Store(req.(*kmsg.OffsetCommitRequest).Topics[0].Partitions[0].Offset)
				r.Topics = []kmsg.OffsetCommitResponseTopic{{Topic: "t", Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, 1)}}
			}
			return true
		}
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumerGroup("g"), kgo.DisableAutoCommit(), kgo.RequestTimeoutOverhead(time.Second))
	expect.NoError(t, err)
	defer client.Close()
	expect.NoError(t, commitPrinted(client, []*kgo.Record{{Topic: "t", Offset: 7}}))
	expect.That(committed.Load()).Is(t, int64(8))
}

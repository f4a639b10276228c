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

package testcluster

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// workUntilCrash accepts jobs, and drops its connections at a bad one. It notes the delivery of each job that it gets.
func (q letterQueue) workUntilCrash(bad func(*kgo.Record) bool, got map[[2]int64]int32) (crashed bool) {
	alive, crash := context.WithCancel(q.t.Context())
	defer crash()
	client := q.Client(kgo.ShareGroup(q.name), kgo.ConsumeTopics(q.name), kgo.RequestRetries(0), kgo.Dialer(func(_ context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(alive, network, addr)
		if err == nil {
			context.AfterFunc(alive, func() { conn.Close() })
		}
		return conn, err
	}))
	for {
		idle, cancel := context.WithTimeout(alive, 10*time.Second)
		records := client.PollFetches(idle).Records()
		if cancel(); len(records) == 0 && idle.Err() == context.DeadlineExceeded {
			return false
		}
		for _, r := range records {
			if got[[2]int64{int64(r.Partition), r.Offset}] = r.DeliveryCount(); bad(r) {
				_, _ = q.admin.ListEndOffsets(alive, q.name) // the client fetches ahead meanwhile
				return true
			}
		}
		client.MarkAcks(kgo.AckAccept, records...)
		mustSucceed(q.t, client.FlushAcks(alive))
	}
}

// The worker fetches ahead from three leaders.
func TestCrashExhaustsNoOtherJob(t *testing.T) {
	t.Parallel()
	s := startLetterCluster(t)
	setAll(t, s.admin, "group.share.min.session.timeout.ms", "1000")
	q := s.filledLetterQueue("jobs", 3, 20, false)
	q.createDestination(1)
	// A live worker must not expire: it would drop the response that is on its way.
	for name, value := range map[string]string{config.ShareDeliveryLimit: "3", config.ShareSessionTimeout: "6000"} {
		mustSucceed(t, alterConfig(t, s.client, kmsg.ConfigResourceTypeGroupConfig, q.name, name, value))
	}
	got := map[[2]int64]int32{}
	for q.workUntilCrash(func(r *kgo.Record) bool { return r.Offset == 7 }, got) {
		testwait.True(t, "the crashed member to expire", func() bool {
			groups, err := s.admin.DescribeShareGroups(t.Context(), q.name)
			return err == nil && len(groups[q.name].Members) == 0
		})
	}
	if len(got) != q.size() || got[[2]int64{0, 7}] != 3 {
		t.Errorf("the deliveries by partition and offset: %v", got)
	}
	s.awaitLetters("written_total", 3)
}

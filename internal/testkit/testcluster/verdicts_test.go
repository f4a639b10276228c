package testcluster

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/httpapi/dashboard"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// awaitLag waits until the metrics, the HTTP API and the console agree on the lag of group g in topic t.
func (c *Cluster) awaitLag(t *testing.T, want int64, verdict string) {
	t.Helper()
	api := raftsmanv1connect.NewGroupServiceClient(http.DefaultClient, "http://"+c.Member(1).Node.HTTPAddr())
	testwait.Wait{Limit: 3 * time.Minute, Costly: true}.For(t, "the lag", func() error {
		described, err := api.DescribeGroup(t.Context(), connect.NewRequest(&v1.DescribeGroupRequest{Group: "g"}))
		if err != nil {
			return err
		}
		var byAPI, byMetrics int64
		for _, o := range described.Msg.Offsets {
			byAPI += o.Lag
		}
		for id := int32(1); id <= 3; id++ {
			byMetrics += int64(max(c.metric(t, id, `raftsman_group_lag_records{group="g",topic="t"}`), 0))
		}
		var console dashboard.Groups
		if board(t, c.Member(1), "groups", &console) != http.StatusOK || len(console.Groups) != 1 || console.Groups[0].Progress == nil {
			return fmt.Errorf("the console shows %+v", console)
		}
		shown := console.Groups[0]
		got := fmt.Sprintln(byAPI, byMetrics, *shown.Lag, described.Msg.Group.Progress.GetVerdict(), shown.Progress.Verdict)
		return wantText(got, fmt.Sprintln(want, want, want, verdict, verdict))
	})
}

func TestLagCountsRecordsThatExist(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	adm := c.admin(t)
	c.create(t, adm, "t", 2)
	producer := c.Client(kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
	transact := func(partition int32, records, size int, end kgo.TransactionEndTry) {
		mustSucceed(t, producer.BeginTransaction())
		for range records {
			value := make([]byte, size)
			rand.Read(value)
			mustSucceed(t, producer.ProduceSync(t.Context(), &kgo.Record{Partition: partition, Value: value, Timestamp: time.UnixMilli(0)}).FirstErr())
		}
		mustSucceed(t, producer.EndTransaction(t.Context(), end))
	}
	transact(0, 5, 1, kgo.TryCommit)
	testwait.For(t, "a commit", func() error { return commit(t.Context(), adm, "t", 5) })
	c.awaitLag(t, 0, "keeping up") // before the marker

	transact(0, 12, 600_000, kgo.TryAbort) // more than one search reads
	transact(0, 2, 1, kgo.TryCommit)
	c.awaitLag(t, 3, "stalled")

	mustSucceed(t, commit(t.Context(), adm, "t", 21))
	transact(1, 9, 1, kgo.TryCommit) // the group has no offset there
	c.awaitLag(t, 10, "stalled")

	_, err := adm.DeleteRecords(t.Context(), kadm.Offsets{"t": {1: {Topic: "t", Partition: 1, At: 9}}})
	mustSucceed(t, err)
	c.awaitLag(t, 0, "keeping up")
}

package rpc_test

import (
	"testing"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kgo"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

func TestRefusedChangesChangeNothing(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, 3, nil)
	c := dial(t, cluster.Member(1).Node.HTTPAddr())
	ctx := t.Context()
	create(t, c, "work", 2)
	produce(t, c, "work", 0, "1", "2")

	_, err := c.DeleteRecords(ctx, connect.NewRequest(&v1.DeleteRecordsRequest{Topic: "work", Before: map[int32]int64{0: 1, 1: 99}}))
	expect.That(code(err)).Is(t, connect.CodeOutOfRange)
	want(t, "after the refused trim", consume(t, c, &v1.ConsumeRequest{Topic: "work", UntilEnd: true}), "1", "2")

	expect.NoError(t, cluster.Client(kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("work")).PollFetches(ctx).Err())
	for _, validate := range []bool{true, false} {
		reset := &v1.ResetGroupRequest{Group: "busy", Topic: "work", To: &v1.ResetGroupRequest_Edge{Edge: v1.Edge_EDGE_END}, ValidateOnly: validate}
		_, err = c.ResetGroup(ctx, connect.NewRequest(reset))
		expect.That(code(err)).Is(t, connect.CodeFailedPrecondition)
	}
}

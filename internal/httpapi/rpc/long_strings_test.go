package rpc_test

import (
	"strings"
	"testing"

	"connectrpc.com/connect"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// A string that the Kafka protocol cannot carry is the caller's mistake, and no reason to retry.
func TestStringsBeyondKafkasLimit(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1, nil)
	cl, ctx := dial(t, c.Member(1).Node.HTTPAddr()), t.Context()
	if _, err := cl.CreateTopic(ctx, connect.NewRequest(&v1.CreateTopicRequest{Name: "orders"})); err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("x", kafka.MaxString+1)
	refused := func(_ any, err error) {
		t.Helper()
		if connect.CodeOf(err) != connect.CodeInvalidArgument || !strings.Contains(err.Error(), "limit of 32767 bytes") {
			t.Errorf("%.300v", err)
		}
	}
	refused(cl.CreateTopic(ctx, connect.NewRequest(&v1.CreateTopicRequest{Name: long})))
	refused(cl.CreateTopic(ctx, connect.NewRequest(&v1.CreateTopicRequest{Name: "new", Configs: map[string]string{"retention.ms": long}})))
	refused(cl.AlterTopicConfig(ctx, connect.NewRequest(&v1.AlterTopicConfigRequest{Name: "orders", Set: map[string]string{long: "1"}})))
	refused(cl.AlterTopicConfig(ctx, connect.NewRequest(&v1.AlterTopicConfigRequest{Name: "orders", Reset_: []string{long}})))
	refused(cl.DeleteTopic(ctx, connect.NewRequest(&v1.DeleteTopicRequest{Name: long})))
	refused(cl.DescribeGroup(ctx, connect.NewRequest(&v1.DescribeGroupRequest{Group: long})))
	refused(cl.CommitOffsets(ctx, connect.NewRequest(&v1.CommitOffsetsRequest{Group: long, Topic: "orders"})))
}

package rpc_test

import (
	"strconv"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/httpapi/rpc"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// A leader and one follower are cut off. The others store a record that those two lack.
func TestDeposedLeaderRefusesNoOffset(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 5, func(cfg *node.Config) { cfg.LeaderLease = time.Minute })
	first := dial(t, c.Member(1).Node.HTTPAddr())
	_, err := first.CreateTopic(t.Context(), connect.NewRequest(&v1.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: 5}))
	expect.NoError(t, err)
	produce(t, first, "t", 0, "a")
	described, err := first.DescribeTopic(t.Context(), connect.NewRequest(&v1.DescribeTopicRequest{Name: "t"}))
	expect.NoError(t, err)
	leader := described.Msg.Partitions[0].Leader
	follower := leader%5 + 1
	fetch := func(offset int64) (*connect.Response[v1.FetchResponse], error) {
		return dial(t, c.Member(follower).Node.HTTPAddr()).Fetch(t.Context(), connect.NewRequest(&v1.FetchRequest{
			Topic: "t", Position: &v1.Position{From: &v1.Position_Offset{Offset: offset}}}))
	}
	testwait.True(t, "the follower to read its own replica", func() bool {
		resp, err := fetch(0)
		return err == nil && resp.Header().Get(rpc.HeaderAnswered) == strconv.Itoa(int(follower))
	})
	_, err = fetch(2)
	expect.That(code(err)).Is(t, connect.CodeOutOfRange)

	for id := int32(1); id <= 5; id++ {
		if id != leader && id != follower {
			c.Network.Cut(id, leader)
			c.Network.Cut(id, follower)
		}
	}
	majority := dial(t, c.Member(follower%5+1).Node.HTTPAddr())
	testwait.True(t, "another leader", func() bool {
		d, err := majority.DescribeTopic(t.Context(), connect.NewRequest(&v1.DescribeTopicRequest{Name: "t"}))
		return err == nil && d.Msg.Partitions[0].Leader > 0 && d.Msg.Partitions[0].Leader != leader
	})
	produce(t, majority, "t", 0, "b")
	var both sync.WaitGroup
	both.Go(func() {
		if _, err := fetch(2); code(err) == connect.CodeOutOfRange {
			t.Errorf("fetch: %v", err)
		}
	})
	reset := &v1.ResetGroupRequest{Group: "g", Topic: "t", To: &v1.ResetGroupRequest_Offset{Offset: 2}, ValidateOnly: true}
	if r, err := dial(t, c.Member(follower).Node.HTTPAddr()).ResetGroup(t.Context(), connect.NewRequest(reset)); err == nil && r.Msg.Offsets[0] != 2 {
		t.Errorf("a stale end has moved the reset: %v", r.Msg)
	}
	both.Wait()
}

package testcluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func shareResetOf(group, topic string, starts ...int64) *kmsg.AlterShareGroupOffsetsRequest {
	one := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
	for i, start := range starts {
		one.Partitions = append(one.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(i), StartOffset: start})
	}
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{one}}
}

func shareDeletionOf(group, topic string) *kmsg.DeleteShareGroupOffsetsRequest {
	return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}
}

func TestShareGroupCoordination(t *testing.T) {
	t.Parallel()
	const name = "jobs:eu"
	c := Start(t, 3, ShortLease)
	client := c.Client()
	adm, running := kadm.NewClient(client), []int{1, 2, 3}
	ask := func(req kmsg.Request, want ...error) (resp kmsg.Response) {
		t.Helper()
		testwait.For(t, kmsg.NameForKey(req.Key()), func() (err error) {
			for _, node := range running {
				if resp, err = client.Broker(node).Request(t.Context(), req); err == nil && !misdirected(resp) {
					return nil
				}
			}
			return fmt.Errorf("%+v, %v", resp, err)
		})
		wantErrors(t, kmsg.NameForKey(req.Key()), resp, want...)
		return resp
	}
	heartbeat := func(group string, epoch int32) kmsg.Request {
		return &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}
	}
	assigned := func(group string, n int) {
		t.Helper()
		testwait.True(t, "an assignment", func() bool {
			a := ask(heartbeat(group, 0)).(*kmsg.ShareGroupHeartbeatResponse).Assignment
			return a != nil && len(a.TopicPartitions) == 1 && len(a.TopicPartitions[0].Partitions) == n
		})
	}
	described := func(group string) (text string) {
		t.Helper()
		resp := ask(&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}})
		for _, topic := range resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
			for _, p := range topic.Partitions {
				if text += fmt.Sprintf("%d/%d ", p.StartOffset, p.Lag); p.ErrorMessage != nil {
					text += *p.ErrorMessage
				}
			}
		}
		return strings.TrimSpace(text)
	}
	startsAndLags := func(want string) {
		t.Helper()
		if got := described(name); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	findCoordinator := func() int32 {
		return ask(&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{name}}).(*kmsg.FindCoordinatorResponse).Coordinators[0].NodeID
	}

	c.create(t, adm, "t", 1)
	findCoordinator() // creates the offsets topic
	assigned(name, 1)
	_, err := adm.DeleteTopic(t.Context(), "t")
	mustSucceed(t, err)
	c.create(t, adm, "t", 2)
	assigned(name, 2)
	_, err = adm.UpdatePartitions(t.Context(), 3, "t")
	mustSucceed(t, err)
	assigned(name, 3)
	for _, node := range running {
		testwait.True(t, "each node to know the partitions and their replicas", func() bool {
			resp, err := metadataOf("t").RequestWith(t.Context(), client.Broker(node))
			return err == nil && len(resp.Topics[0].Partitions) == 3 && len(resp.Topics[0].Partitions[2].Replicas) == 3
		})
	}
	c.write(t, "t", 0, 30, 3)
	startsAndLags("-1/-1 -1/-1 0/10")

	c.Etcd.Cut()
	defer c.Etcd.Mend(t)
	stopped := findCoordinator()
	c.Stop(stopped)
	running = slices.Delete(running, int(stopped-1), int(stopped))
	describe := &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{name}}
	if g := ask(describe).(*kmsg.ShareGroupDescribeResponse).Groups[0]; g.GroupState != "Stable" || g.Members[0].Assignment.TopicPartitions[0].Topic != "t" {
		t.Errorf("after a failover: %+v", g)
	}
	ask(shareResetOf(name, "t", 1), kerr.NonEmptyGroup)
	ask(heartbeat(name, -1))
	ask(shareResetOf(name, "t", 4, 7, -2, 1), kerr.InvalidRequest, kerr.UnknownTopicOrPartition)
	startsAndLags("4/6 7/3 0/10")

	for i := range 99 {
		ask(shareResetOf(fmt.Sprint(i), "t", 0))
	}
	ask(shareResetOf("late", "t", 0), kerr.GroupMaxSizeReached)
	assigned("late", 2)
	testwait.True(t, "the reason for a refusal", func() bool { return strings.Contains(described("late"), "100 share groups") })

	ask(shareDeletionOf(name, "t"))
	ask(shareDeletionOf(name, "t"), kerr.UnknownTopicOrPartition)
	startsAndLags("")
	assigned("late", 3)
	ask(&kmsg.DeleteGroupsRequest{Groups: []string{name}})
	ask(describe, kerr.GroupIDNotFound)
}

package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// revoking is a group in which x must release two partitions for y.
func revoking(t *testing.T, cfg ConsumerConfig) *rig {
	r := newRig(t, cfg)
	r.want(enter("x"), "1 [a0 a1 a2 a3]")
	r.want(beat("x", 1, owning("a0 a1 a2 a3")), "1")
	r.want(enter("y"), "2 [] every 1s")
	r.want(beat("x", 1), "1 [a0 a1]")
	return r
}

func TestPartitionMovesAfterItsRelease(t *testing.T) {
	r := revoking(t, ConsumerConfig{})
	r.want(beat("x", 1, owning("a0 a1 a2")), "1 [a0 a1]")
	r.reload()
	r.want(beat("y", 2, owning("")), "2 every 1s")
	r.shows("Reconciling 2 uniform, x@1 [a0 a1 a2 a3], y@2 []")
	r.want(beat("x", 1, owning("a0 a1")), "2")
	r.want(beat("y", 2), "2 [a2 a3]")
	r.want(beat("y", 2), "2 [a2 a3]") // until it confirms
	r.want(beat("y", 2, owning("a2 a3")), "2")
	r.lists("consumer Stable")
	r.want(beat("x", -1), "-1")
	r.want(beat("y", 2), "3 [a0 a1 a2 a3]")
	r.want(beat("y", -1), "-1")
	r.shows("Empty 4 uniform")
}

func TestMemberEpochs(t *testing.T) {
	r := revoking(t, ConsumerConfig{})
	r.want(beat("x", 2), "FENCED_MEMBER_EPOCH")
	r.want(beat("x", 1, owning("a0 a1")), "2") // is lost
	r.reload()
	r.want(beat("x", 1, owning("a0 a1 a2")), "FENCED_MEMBER_EPOCH")
	r.want(beat("x", 1, owning("a0 a1")), "2")
	r.want(beat("x", 2), "2")
	r.want(beat("x", 1, owning("a0 a1")), "FENCED_MEMBER_EPOCH")
	r.want(enter("x"), "2 [a0 a1]")
	r.want(beat("z", 2), "UNKNOWN_MEMBER_ID")
	r.want(beat("z", -1), "UNKNOWN_MEMBER_ID")
}

func TestHeartbeatsThatAreRefused(t *testing.T) {
	r := newRig(t, ConsumerConfig{MaxSize: 1})
	f := func(want string, change heartbeatOption) {
		t.Helper()
		req := enter("x")
		change(&req)
		r.want(req, want)
		r.lists("none")
	}
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.Group = " " })
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.MemberID = "" })
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.MemberID = strings.Repeat("x", 40_000) })
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.RackID = new("") })
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.RebalanceTimeoutMillis = -1 })
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.Topics = nil })
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.SubscribedTopicNames = nil })
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.MemberEpoch = -2 })
	f("INVALID_REQUEST", func(req *ConsumerHeartbeat) { req.MemberEpoch = -3 })
	f("INVALID_REQUEST", owning("a0"))
	f("INVALID_REQUEST", instance(""))
	f("INVALID_REQUEST", names(strings.Repeat("topic ", 100_000)))
	f("FENCED_MEMBER_EPOCH", func(req *ConsumerHeartbeat) { *req = beat("x", 0, names("a")) })
	f("UNSUPPORTED_ASSIGNOR", assignedBy("sticky"))
	f("INVALID_REGULAR_EXPRESSION", matching("a)|(b"))
	f("INVALID_REGULAR_EXPRESSION", matching(strings.Repeat("a{1000}", 30)))
	f("GROUP_ID_NOT_FOUND", func(req *ConsumerHeartbeat) { req.MemberEpoch = 1 })

	unnamed := enter("")
	unnamed.Version = 0
	r.want(unnamed, "1 [a0 a1 a2 a3]")
	r.want(enter("y"), "GROUP_MAX_SIZE_REACHED")
	r.shows("Stable 1 uniform, c1@1 [a0 a1 a2 a3]")
}

func TestConsumerTimeouts(t *testing.T) {
	r := revoking(t, ConsumerConfig{})
	r.pass(40 * time.Second)
	r.want(beat("x", 1), "1 [a0 a1]")
	r.want(beat("y", 2, owning("")), "2 every 1s")
	r.pass(20 * time.Second) // x has not released them
	r.want(beat("x", 1), "UNKNOWN_MEMBER_ID")
	r.want(beat("y", 2), "3 [a0 a1 a2 a3]")

	r.pass(40 * time.Second)
	sessions := r.m.Sessions(r.now)
	r.reload()
	r.take(r.m.Inherit(r.now, sessions))
	r.pass(4 * time.Second)
	r.lists("consumer Stable")
	r.pass(time.Second)
	r.lists("consumer Empty")

	r.cfg.Consumer.Groups = map[string]Timing{"g": {10 * time.Second, time.Second}}
	r.take(r.m.Configure(r.now, r.cfg))
	r.want(enter("x"), "5 [a0 a1 a2 a3] every 1s")
	r.pass(10 * time.Second)
	r.lists("consumer Empty")
}

func TestSettlingConsumer(t *testing.T) {
	settles := func(req *ConsumerHeartbeat) { req.Settles = true }
	r := newRig(t, ConsumerConfig{})
	r.want(enter("x", settles), "1 [a0 a1 a2 a3]")
	r.want(beat("x", 1, settles, owning("a0 a1 a2 a3")), "1")
	r.want(beat("x", 1, settles, names("b")), "1 every 1s")
	r.pass(settleTime - time.Millisecond)
	r.want(beat("x", 1, settles), "1 every 1s")
	r.pass(time.Millisecond)
	r.want(beat("x", 1, settles), "1 []")
	r.want(beat("x", 1, settles, owning("")), "2 [b0 b1]")
	r.want(enter("x", settles), "3 [a0 a1 a2 a3]") // a member that joins again does not wait
	r.want(beat("x", 3, names("b")), "3 []")       // nor does one of another client
}

func TestStaticConsumers(t *testing.T) {
	r := newRig(t, ConsumerConfig{MaxSize: 2})
	r.want(enter("x", instance("i")), "1 [a0 a1 a2 a3]")
	r.want(enter("x2", instance("i")), "UNRELEASED_INSTANCE_ID")
	r.want(beat("x2", 1, instance("i")), "FENCED_INSTANCE_ID")
	r.want(beat("x", -2, instance("i")), "-2")
	r.want(beat("x", 1), "FENCED_MEMBER_EPOCH")
	r.want(enter("y"), "2 [a2 a3]") // it does not wait for the absent member
	r.reload()
	r.want(enter("x2", instance("i")), "2 [a0 a1]")
	r.want(beat("x", 1, instance("i")), "FENCED_INSTANCE_ID")
	r.want(&kmsg.LeaveGroupRequest{Version: 3, Group: "g", Members: []kmsg.LeaveGroupRequestMember{{InstanceID: new("i")}}}, "ok")
	r.want(beat("y", 2), "3 [a0 a1 a2 a3]")
}

func TestTopicsAndPatterns(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	r.setTopics("a1")
	r.want(enter("x", names("b")), "1 []")
	r.setTopics("a1 b1 c1")
	r.want(beat("x", 1), "2 [b0]")
	r.setTopics("a1 b2 c1 d1")
	r.want(beat("x", 2), "3 [b0 b1]")
	r.setTopics("a1 c1 d1")
	r.want(beat("x", 3, owning("")), "4")

	hidden := "d"
	sees := func(req *ConsumerHeartbeat) { req.Sees = func(topic string) bool { return topic != hidden } }
	r.want(beat("x", 4, names(""), matching("[c-e]|"), sees), "5 [c0]") // the empty alternative matches no whole name
	r.reload()
	r.shows("Stable 5 uniform, x@5 [c0]")
	r.setTopics("a1 c1 d1 e1")
	r.want(beat("x", 5, sees), "6 [c0 e0]")
	hidden = ""
	r.setTopics("a1 c1 d1 e1")
	r.want(beat("x", 6, sees), "7 [c0 d0 e0]")
	r.want(beat("x", 7, matching("")), "7 []")
	r.want(beat("x", 7, owning(""), names("a"), matching("c")), "9 [a0]")
	r.want(beat("x", 9), "10 [a0 c0]")
}

func TestAssignorIsElected(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	r.setTopics("a3 b3")
	r.want(enter("y", names("a b"), assignedBy("range")), "1 [a0 a1 a2 b0 b1 b2]")
	r.want(enter("x", names("a b")), "2 [] every 1s")
	r.want(beat("y", 1), "1 [a2 b2]")
	r.want(beat("x", 2, assignedBy("uniform")), "3 every 1s")
	r.shows("Reconciling 3 uniform, x@3 [], y@1 [a0 a1 a2 b0 b1 b2]")
}

func TestNothingIsAnnouncedBeforeItIsStored(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	r.paused = true
	x, y, z := r.want(enter("x", names("b")), "waits"), r.want(enter("y"), "waits"), r.want(enter("z"), "waits")
	r.land(nil)
	r.is(x, "1 [b0 b1]")
	r.is(y, "waits")
	r.land(nil)
	r.is(y, "2 [a0 a3]") // one epoch for both
	r.is(z, "2 [a1 a2]")

	left, next := r.want(beat("z", -1), "waits"), r.want(beat("y", 2), "waits")
	r.land(kerr.NotEnoughReplicas)
	r.is(left, "COORDINATOR_NOT_AVAILABLE")
	r.is(next, "COORDINATOR_NOT_AVAILABLE")
	next = r.want(beat("y", 2), "waits")
	r.paused = false
	r.pass(writeRetry)
	r.is(next, "3 [a0 a1 a2 a3]")
}

func TestConsumerOffsets(t *testing.T) {
	r := revoking(t, ConsumerConfig{})
	inTransaction := func(req *kmsg.OffsetCommitRequest) TxnCommit { return TxnCommit{req, Transaction{ProducerID: 1}} }
	r.want(commitBy(9, "x", 1, "a3"), "ok")
	r.want(beat("x", 1, owning("a0 a1")), "2")
	r.want(beat("y", 2), "2 [a2 a3]")
	r.reload()
	r.want(commitBy(9, "x", 1, "a0"), "ok")
	r.want(commitBy(9, "x", 1, "a3"), "STALE_MEMBER_EPOCH")
	r.want(commitBy(9, "y", 1, "a3"), "STALE_MEMBER_EPOCH")
	r.want(commitBy(9, "x", 3, "a0"), "STALE_MEMBER_EPOCH")
	r.want(commitBy(8, "x", 2, "a0"), "UNSUPPORTED_VERSION")
	r.want(commitBy(9, "", -1, "a0"), "UNKNOWN_MEMBER_ID")
	r.want(commitBy(9, "x", 2, "b0"), "ok")
	r.want(inTransaction(commitBy(8, "x", 1, "a0")), "ok")
	r.want(inTransaction(commitBy(8, "x", 1, "a3")), "ILLEGAL_GENERATION")
	r.want(inTransaction(commitBy(10, "x", 1, "a3")), "STALE_MEMBER_EPOCH")
	r.want(inTransaction(commitBy(8, "z", 2, "a0")), "UNKNOWN_MEMBER_ID")
	r.want(inTransaction(commitBy(8, "", -1, "a0")), "ok")
	r.m.EndTransaction(1, true)
	r.want(fetchBy("x", 2), "offsets a b")
	r.want(fetchBy("x", 1), "STALE_MEMBER_EPOCH")
	r.want(fetchBy("z", 2), "UNKNOWN_MEMBER_ID")
	r.want(&kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "a", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}}, "GROUP_SUBSCRIBED_TO_TOPIC")
	r.want(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}, "NON_EMPTY_GROUP")
	r.want(&kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{"g"}}, "Dead")
	r.want(&kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{"g"}}, "GROUP_ID_NOT_FOUND")

	for range 150 {
		r.send(beat("x", 2))
		r.send(beat("y", 2))
		r.pass(30 * time.Second)
	}
	r.want(fetchBy("", -1), "offsets a") // nobody subscribes to b
	r.pass(time.Minute)
	r.reload()
	r.pass(50 * time.Minute)
	r.want(fetchBy("", -1), "offsets a") // the group has not been empty for long
	r.pass(20 * time.Minute)
	r.lists("none")
	if left := compacted(r.log, len(r.log), true); len(left) > 0 {
		t.Errorf("the log keeps %q", left)
	}
}

// BenchmarkLargeConsumerGroup has 1,000 members and 10,000 partitions.
func BenchmarkLargeConsumerGroup(b *testing.B) {
	r := newRig(b, ConsumerConfig{})
	r.setTopics("a10000")
	r.paused = true
	for i := range 1000 {
		r.send(enter(fmt.Sprint(i)))
	}
	r.paused = false
	r.land(nil)
	b.Run("heartbeat", func(b *testing.B) {
		req := beat("7", 2, owning(""))
		for b.Loop() {
			r.m.Handle(r.now, nil, Client{ID: "c"}, req)
		}
	})
	b.Run("join and leave", func(b *testing.B) {
		for b.Loop() {
			r.send(enter("x"))
			r.send(beat("x", -1))
		}
	})
}

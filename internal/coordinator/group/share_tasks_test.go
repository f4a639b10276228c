package group

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/share"
)

func TestShareOfflineAndAddedPartitions(t *testing.T) {
	r := newShareRig(t)
	r.offline = "b1 b2"
	got := r.want(shareBeat("x", 0, "b"), "waits")
	r.pass(initializeWait)
	r.is(got, "2 [b0] every 1s")
	r.setTopics("b3")
	r.offline = "b2"
	r.pass(maxCommandPause)
	r.want(shareBeat("x", 2), "3 [b0 b1] every 1s")
	r.offline = ""
	r.reload()
	r.want(shareBeat("x", 3), "4 [b0 b1 b2]")
	r.starts("b0=-1 b1=-1 b2=0")
}

func TestShareRefusingPartitions(t *testing.T) {
	r := newShareRig(t)
	for i := range share.MaxGroups {
		r.change("b0", share.Change{Op: share.Initialize, Group: fmt.Sprint(i), Epoch: share.Epoch{Term: 1}})
	}
	r.setTopics("b1")
	r.joins("x", "GROUP_MAX_SIZE_REACHED")
	r.lists("share Empty")
	r.setTopics("b2")
	r.joins("x", "[b1]")
	r.want(shareOffsets(kmsg.DescribeShareGroupOffsets, "", 0), "Partition 0 of topic b: full.")
	r.change("b0", share.Change{Op: share.Delete, Group: "0", Epoch: share.Epoch{Term: 2}})
	r.reload()
	r.joins("x", "[b0 b1]")
	r.starts("b0=-1 b1=0")
}

func TestShareDelayedCommands(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*shareRig)
		want string
	}{
		"acknowledgement": {func(r *shareRig) { r.joins("x", "[b0 b1]"); r.acknowledge("b0", 9, share.Done) }, "b0=9 b1=-1"},
		"reset":           {func(r *shareRig) { r.want(resetTo("b0", 7), "ok") }, "b0=7"},
		"deletion":        {func(r *shareRig) { r.want(deletion(), "ok") }, ""},
		"recreated group": {func(r *shareRig) { r.want(deletion(), "ok"); r.joins("x", "[b0 b1]") }, "b0=-1 b1=-1"},
		"recreated topic": {func(r *shareRig) {
			r.take(r.m.SetTopics(r.now, NewTopics([]Topic{{"b", [16]byte{'B'}, 1}})))
			r.take(r.m.RemoveTopics(r.now, DeletedTopic{Name: "b", ID: [16]byte{'b'}}))
			if r.joins("x", "[B0]"); len(r.m.groups["g"].membership.(*shareGroup).ledger.topics) != 1 {
				r.Error("the deleted topic is kept")
			}
		}, "B0=-1 b0=5"},
	} {
		for _, failover := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", failover), func(t *testing.T) {
				r := newShareRig(t)
				r.want(resetTo("b0", 5), "ok")
				r.offline = "b0"
				r.want(resetTo("b0", 3), "COORDINATOR_NOT_AVAILABLE")
				if r.offline = ""; failover {
					r.reload()
				}
				c.then(r)
				r.deliverDelayed()
				r.starts(c.want)
			})
		}
	}
}

func TestShareResetIsNotRepeated(t *testing.T) {
	r := newShareRig(t)
	r.paused = true
	r.send(resetTo("b0 b1", 5))
	r.land(nil) // the partitions are reset, and the log never says so
	r.acknowledge("b0", 9, share.Done)
	r.paused = false
	r.reload()
	r.joins("x", "[b0 b1]")
	r.starts("b0=9 b1=5")
}

func TestShareDeletionIsCompleted(t *testing.T) {
	r := newShareRig(t)
	r.want(resetTo("b0 b1", 5), "ok")
	r.before = func(p SharePartition) {
		if p.Op == share.Delete && p.Index == 0 {
			r.offline = "b1"
			r.joins("x", "COORDINATOR_NOT_AVAILABLE")
		}
	}
	r.want(deletion(), "COORDINATOR_NOT_AVAILABLE")
	r.starts("b1=5")
	r.offline = ""
	r.reload()
	r.starts("")
	r.joins("x", "[b0 b1]")
	r.deliverDelayed()
	r.starts("b0=-1 b1=-1")
}

func TestShareDeadLettersRefuseChanges(t *testing.T) {
	r := newShareRig(t)
	r.want(resetTo("b0 b1", 5), "ok")
	r.acknowledge("b1", 6, share.Rejected)
	r.want(resetTo("b1", 0), "POLICY_VIOLATION")
	r.want(shareOffsets(kmsg.DeleteShareGroupOffsets, "b0", 0), "POLICY_VIOLATION")
	r.want(deletion(), "POLICY_VIOLATION")
	r.joins("x", "[b0 b1]")
	r.starts("b0=5 b1=5")
	r.leaves("x")

	r.acknowledge("b1", 6, share.Done)
	r.before = func(p SharePartition) { // a lock expires after the check
		if p.Op == share.Delete {
			r.acknowledge("b1", 7, share.Exhausted)
		}
	}
	r.want(deletion(), "POLICY_VIOLATION")
	r.joins("x", "[b0 b1]")
	r.starts("b0=0 b1=6")
}

func TestShareRecoveries(t *testing.T) {
	r := newShareRig(t)
	r.change("b0", share.Change{Op: share.Initialize, Group: "g", Epoch: share.Epoch{Term: 9, Counter: math.MaxInt64}, Start: 4})
	r.change("b1", share.Change{Op: share.Initialize, Group: "g", Epoch: share.Epoch{Term: 12}, Start: 4})
	r.want(resetTo("b0", 2), "ok") // the coordinator's term has gone back
	r.want(shareBeat("x", 0, "b"), "3 [b0 b1]")
	r.starts("b0=2 b1=4")

	delete(r.states, partitionsOf("b1")[0])
	r.pass(10 * time.Second)
	r.send(shareBeat("x", 3))
	r.starts("b0=2 b1=0")
	r.want(shareBeat("x", 3), "5 [b0 b1]")
}

func TestShareOffsetsOfAMirror(t *testing.T) {
	r := newShareRig(t)
	mirrored := func(first, second int64) MirrorCommit {
		return MirrorCommit{OffsetCommitRequest: &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "b", TopicID: [16]byte{'b'}, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: first}, {Partition: 1, Offset: second}},
		}}}, Share: true}
	}
	r.want(mirrored(5, -1), "had [-1 -1]")
	r.want(mirrored(6, 2), "had [5 -1]")
	written := len(r.log)
	if r.want(mirrored(3, 2), "had [6 2]"); len(r.log) != written {
		t.Error("unchanged offsets are written")
	}
	r.joins("x", "[b0 b1]")
	r.want(mirrored(9, 9), "in use")
	r.starts("b0=6 b1=2")
}

package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// withSeals makes the machine enforce the seal of mirror m. Seals up to the returned revision are over.
func (r *rig) withSeals() (over *int64) {
	over = new(int64)
	r.cfg.Sealed = func(topic string, seals map[string]Seal) bool { return slices.Contains(seals["m"].Topics, topic) }
	r.cfg.SealOver = func(s Seal) bool { return s.Revision <= *over }
	r.reload()
	return over
}

func sealOf(revision int64, topics ...string) *SealRequest {
	return &SealRequest{Seal: Seal{Mirror: "m", Epoch: 1, Revision: revision, Topics: topics}}
}

func TestSealFreezesOffsets(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	r.withSeals()
	r.want(TxnCommit{commitBy(8, "", -1, "b0"), Transaction{ProducerID: 2}}, "ok")
	r.paused = true
	earlier := r.send(TxnCommit{commitBy(8, "", -1, "a0"), Transaction{ProducerID: 1}})
	first, repeated := r.want(sealOf(5, "a"), "waits"), r.want(sealOf(5, "a"), "waits")
	r.want(commitBy(8, "", -1, "a1"), "UNKNOWN_TOPIC_OR_PARTITION")
	r.land(nil)
	r.is(earlier, "ok")
	r.land(kerr.CoordinatorNotAvailable)
	r.is(first, "COORDINATOR_NOT_AVAILABLE")
	r.land(nil)
	r.is(repeated, "open [1]")
	r.m.EndTransaction(1, true)
	for range 2 { // none of these writes
		r.want(sealOf(5, "a"), "open []")
		r.want(sealOf(4, "b"), "open []")
		r.want(commitBy(8, "", -1, "a0"), "UNKNOWN_TOPIC_OR_PARTITION")
		r.want(TxnCommit{commitBy(8, "", -1, "a0"), Transaction{ProducerID: 2}}, "POLICY_VIOLATION")
		r.want(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}, "POLICY_VIOLATION")
		r.want(&kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "a", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}}, "POLICY_VIOLATION")
		r.reload()
	}
	r.paused = false
	r.want(commitBy(8, "", -1, "b1"), "ok")
	r.want(fetchBy("", -1), "offsets a b")
}

func TestSealEnds(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	over := r.withSeals()
	r.want(sealOf(5, "a"), "open []")
	*over, r.paused = 5, true
	r.pass(sealCheck)
	r.send(sealOf(6, "b")) // the next switch, while the tombstone is on its way
	r.land(nil)
	r.land(nil)
	for range 2 {
		r.want(commitBy(8, "", -1, "b0"), "UNKNOWN_TOPIC_OR_PARTITION")
		r.reload()
	}
	*over = 6
	r.pass(sealCheck)
	r.land(kerr.CoordinatorNotAvailable)
	r.paused = false
	r.pass(sealCheck)
	*over = 0 // the next coordinator has old metadata
	r.reload()
	r.want(commitBy(8, "", -1, "b0"), "ok")
}

func TestSealKeepsShareGroups(t *testing.T) {
	r := newShareRig(t)
	r.withSeals()
	r.send(resetTo("a0", 3))
	describe := func() ShareOffsets { return shareOffsets(kmsg.DescribeShareGroupOffsets, "a0", 0) }
	before := *r.send(describe())
	r.want(sealOf(5, "a"), "open []")
	r.want(resetTo("a0", 1), "POLICY_VIOLATION")
	r.want(shareOffsets(kmsg.DeleteShareGroupOffsets, "a0", 0), "POLICY_VIOLATION")
	r.want(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}, "POLICY_VIOLATION")
	r.want(describe(), before)
}

package group

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// mirrored has offsets for the first partitions of topic a.
func mirrored(metadata string, offsets ...int64) MirrorCommit {
	t := kmsg.OffsetCommitRequestTopic{Topic: "a", TopicID: [16]byte{'a'}}
	for i, offset := range offsets {
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(i), Offset: offset, LeaderEpoch: 9, Metadata: &metadata})
	}
	return MirrorCommit{OffsetCommitRequest: &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{t}}}
}

func (r *rig) mirrors(req MirrorCommit, want string, records int) {
	r.Helper()
	before := len(r.log) + len(r.flying)
	if r.want(req, want); len(r.log)+len(r.flying)-before != records {
		r.Fatalf("wrote %d records, want %d", len(r.log)+len(r.flying)-before, records)
	}
}

func TestMirrorCommit(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	r.mirrors(mirrored("", -1), "had [-1]", 0)
	r.lists("none")
	r.mirrors(mirrored("", 0, 5), "had [-1 -1]", 2)
	r.mirrors(mirrored("", 0, 5), "had [0 5]", 0)
	r.mirrors(mirrored("", 3, 4), "had [0 5]", 1)
	r.mirrors(mirrored("time", 3, 4), "had [3 5]", 1)
	r.reload()
	if o := r.m.groups["g"].offsets["a"][0]; o.offset != 3 || o.epoch != -1 || *o.metadata != "time" {
		t.Errorf("stored %+v", o)
	}
	recreated := mirrored("", 9)
	recreated.Topics[0].TopicID[1]++
	r.mirrors(recreated, "UNKNOWN_TOPIC_ID", 0)
	r.mirrors(mirrored("", 9, 9, 9, 9, 9), "UNKNOWN_TOPIC_ID", 0)
	r.mirrors(mirrored(strings.Repeat("x", 5000), 9), "OFFSET_METADATA_TOO_LARGE", 0)

	r.paused = true
	r.send(commitBy(8, "", -1, "a0")) // offset 7
	r.mirrors(mirrored("", 4), "UNSTABLE_OFFSET_COMMIT", 0)
	r.land(nil)

	r.m.maxWrite = 1
	got := r.send(mirrored("", 8, 8))
	r.land(kerr.CoordinatorNotAvailable)
	r.is(got, "waits")
	r.land(nil)
	r.is(got, "COORDINATOR_NOT_AVAILABLE")
	got = r.send(mirrored("", 8, 8))
	r.take(r.m.Resign(r.now))
	r.is(got, "NOT_COORDINATOR")
	r.want(mirrored("", 8), "NOT_COORDINATOR")
}

func TestMirrorCommitRefusals(t *testing.T) {
	for _, use := range []kmsg.Request{enter("x"), classicJoin("", ""), TxnCommit{commitBy(8, "", -1, "a0"), Transaction{ProducerID: 1}}} {
		r := newRig(t, ConsumerConfig{})
		r.send(use)
		r.mirrors(mirrored("", 9, 9), "in use", 0)
	}
	r := newRig(t, ConsumerConfig{})
	r.send(enter("x"))
	r.send(beat("x", -1))
	r.mirrors(mirrored("", 9), "had [-1]", 1)

	r = newRig(t, ConsumerConfig{})
	r.reloadWithBudget(1)
	r.mirrors(mirrored("", 9), "INVALID_COMMIT_OFFSET_SIZE", 0)
	r.lists("none")
}

func TestMirroredOffsetsExpire(t *testing.T) {
	r := newRig(t, ConsumerConfig{}) // offsets are kept for an hour
	var followed time.Time
	active := true
	r.cfg.Followed = func(string) (time.Time, bool) { return followed, active }
	r.reload()
	after := func(minutes, want int, eachMinute func()) {
		t.Helper()
		for range minutes {
			eachMinute()
			r.pass(time.Minute)
		}
		if got := r.m.Positions(); len(got) != want {
			t.Fatalf("offsets %+v, want %d", got, want)
		}
	}
	r.send(mirrored("", 1, 2, 3))
	after(200, 2, func() { // the source has lost the third
		followed = r.now
		r.want(mirrored("", 1, -1), "had [1 2]")
	})
	after(200, 2, func() {}) // the source is down
	active = false           // a failover
	after(45, 2, func() {})
	after(30, 0, func() {})
}

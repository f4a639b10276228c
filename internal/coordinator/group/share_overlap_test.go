package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// meanwhile runs f once, before the next task reaches a partition.
func (r *shareRig) meanwhile(f func()) {
	r.before = func(SharePartition) {
		r.before = func(SharePartition) {}
		f()
	}
}

func mirroredStart(start int64) MirrorCommit {
	return MirrorCommit{OffsetCommitRequest: &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "b", TopicID: [16]byte{'b'}, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: start}},
	}}}, Share: true}
}

func TestShareOverlappingJoinStopsAChange(t *testing.T) {
	for want, req := range map[string]kmsg.Request{"NON_EMPTY_GROUP": shareOffsets(kmsg.DeleteShareGroupOffsets, "b0", 0), "in use": mirroredStart(9)} {
		r := newShareRig(t)
		r.want(resetTo("b0 b1", 5), "ok")
		r.meanwhile(func() { r.send(shareBeat("x", 0, "b")) })
		r.want(req, want)
		r.starts("b0=5 b1=5")
	}
}

func TestShareOverlappingResetsKeepTheLater(t *testing.T) {
	r := newShareRig(t)
	r.meanwhile(func() { r.want(resetTo("b0", 7), "ok") })
	r.send(resetTo("b0", 3))
	r.starts("b0=7")
}

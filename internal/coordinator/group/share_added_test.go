package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSharePartitionAddedToAnEmptyGroup(t *testing.T) {
	r := newShareRig(t)
	r.want(resetTo("b0", 5), "ok")
	r.offline = "b3"
	r.setTopics("b4")
	r.starts("b0=5 b2=0")
	r.offline = ""
	r.reload()
	r.starts("b0=5 b2=0 b3=0")
}

func TestSharePartitionAddedDuringADeletion(t *testing.T) {
	for _, req := range []kmsg.Request{deletion(), shareOffsets(kmsg.DeleteShareGroupOffsets, "b0", 0)} {
		r := newShareRig(t)
		r.want(resetTo("b0 b1", 5), "ok")
		r.meanwhile(func() { r.setTopics("b3") })
		r.want(req, "ok")
		r.starts("")
	}
}

func TestSharePartitionThatAMirrorsSourceOmits(t *testing.T) {
	r := newShareRig(t)
	r.want(mirroredStart(5), "had [-1]")
	r.joins("x", "[b0 b1]")
	r.starts("b0=5 b1=0")
}

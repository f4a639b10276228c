package integrity

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/replicatest"
)

// TestLetGoIsBelowTheStart: another node may go on without a segment only when not one of
// its records can be read any more.
func TestLetGoIsBelowTheStart(t *testing.T) {
	r, p := replicatest.LeadingManager(t)
	replicatest.FillPartition(t, p)
	n, last := &Service{Options: Options{Replicas: r}}, p.Storage().Segment(0).LastOffset
	for _, want := range []int{1, 0} {
		start, err := p.DeleteRecords(last + 1 - int64(want))
		if err != nil {
			t.Fatal(err)
		}
		got, err := n.readSegment(segmentRequest{TopicID: "T", Replica: 71, Bytes: 1, Last: &last})
		if err != nil || len(got) != want {
			t.Errorf("the segment ends with offset %d, the log starts at %d: answered with %d bytes, %v; want %d", last, start, len(got), err, want)
		}
	}
}

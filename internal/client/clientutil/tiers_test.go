package clientutil

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSumTiers(t *testing.T) {
	answers := []kmsg.ListOffsetsResponseTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2, ErrorCode: kerr.NotLeaderForPartition.Code}}
	if sum, each := sumTiers(answers, 4); sum != nil || each != nil {
		t.Errorf("an untiered topic has %v and %v", sum, each)
	}
	first := PartitionTiers{5, 6, TierSizes{1, 2, 3, 90}}
	first.AddTo(&answers[0])
	PartitionTiers{7, 8, TierSizes{10, 20, 30, 40}}.AddTo(&answers[1])
	if sum, each := sumTiers(answers, 4); *sum != (TopicTiers{TierSizes{11, 22, 33, 90}, 2}) || len(each) != 2 || *each[0] != first {
		t.Errorf("got %v and %v", sum, each)
	}
}

func FuzzTiersOf(f *testing.F) {
	const size = 48
	for _, n := range []int{0, size - 1, size, size + 8} {
		f.Add(make([]byte, n))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var p kmsg.ListOffsetsResponseTopicPartition
		p.UnknownTags.Set(tagTiers, b)
		if got := tiersOf(&p); (got != nil) != (len(b) >= size) {
			t.Errorf("%d bytes give %v", len(b), got)
		}
	})
}

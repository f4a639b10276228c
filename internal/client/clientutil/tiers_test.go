package clientutil

import (
	"testing"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSumTiers(t *testing.T) {
	answers := []kmsg.ListOffsetsResponseTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2, ErrorCode: kerr.NotLeaderForPartition.Code}}
	if sum, each := sumTiers(answers, 4); sum != nil || each != nil {
		t.Errorf("an untiered topic has %v and %v", sum, each)
	}
	sizes := func(n, seconds int64) tagged.TierSizes {
		return tagged.TierSizes{LocalBytes: n, RemoteBytes: 2 * n, LagBytes: 3 * n, LagSeconds: seconds}
	}
	first := tagged.PartitionTiers{LocalStart: 5, RemoteEnd: 6, TierSizes: sizes(1, 90)}
	tagged.Tiers.Set(&answers[0], first)
	tagged.Tiers.Set(&answers[1], tagged.PartitionTiers{LocalStart: 7, RemoteEnd: 8, TierSizes: sizes(10, 40)})
	if sum, each := sumTiers(answers, 4); *sum != (TopicTiers{sizes(11, 90), 2}) || len(each) != 2 || *each[0] != first {
		t.Errorf("got %v and %v", sum, each)
	}
}

package clientutil

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTotalLag(t *testing.T) {
	ends := kadm.ListedOffsets{
		"t":    {0: {Offset: 10}, 1: {Offset: 5}, 2: {Offset: 6}},
		"down": {0: {Err: kerr.LeaderNotAvailable}},
		"gone": {-1: {Partition: -1, Err: kerr.UnknownTopicOrPartition}},
	}
	for _, c := range []struct {
		name      string
		committed map[string]map[int32]int64
		want      int64 // -1: not known
	}{
		{"nothing committed", nil, 0},
		{"two partitions", map[string]map[int32]int64{"t": {0: 7, 1: 4, 2: 6}}, 4},
		{"partitions without a commit", map[string]map[int32]int64{"t": {0: 7, 2: -1}}, 3 + 5 + 4},
		{"committed beyond a truncated end", map[string]map[int32]int64{"t": {0: 12, 1: 4, 2: 6}}, 1},
		{"a deleted topic", map[string]map[int32]int64{"t": {0: 7, 1: 5, 2: 6}, "gone": {0: 3}}, 3},
		{"an end that is not known", map[string]map[int32]int64{"t": {0: 7}, "down": {0: 1}}, -1},
	} {
		committed := make(kadm.OffsetResponses)
		for topic, partitions := range c.committed {
			committed[topic] = make(map[int32]kadm.OffsetResponse)
			for p, at := range partitions {
				committed[topic][p] = kadm.OffsetResponse{Offset: kadm.Offset{Topic: topic, Partition: p, At: at}}
			}
		}
		starts := kadm.ListedOffsets{"t": {0: {}, 1: {}, 2: {Offset: 2}}}
		got := TotalLag(addLags(Positions(committed, nil), starts, ends))
		if got == nil && c.want != -1 || got != nil && *got != c.want {
			t.Errorf("%s: %v, want %d", c.name, got, c.want)
		}
	}
}

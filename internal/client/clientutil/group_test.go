package clientutil

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/testkit/expect"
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
		{"committed beyond the end", map[string]map[int32]int64{"t": {0: 12, 1: 4, 2: 6}}, -1},
		{"deleted records", map[string]map[int32]int64{"t": {0: 10, 1: 5, 2: 0}}, 4},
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
		got := TotalLag(addLags(consumerPositions(committed, nil, nil), starts, ends))
		if got == nil && c.want != -1 || got != nil && *got != c.want {
			t.Errorf("%s: %v, want %d", c.name, got, c.want)
		}
	}
}

func TestLagFollowsTheCoordinatorsReports(t *testing.T) {
	starts := kadm.ListedOffsets{"t": {0: {}, 1: {}, 2: {}}, "new": {0: {}, 1: {}}}
	ends := kadm.ListedOffsets{"t": {0: {Offset: 10}, 1: {Offset: 10}, 2: {Offset: 10}}, "new": {0: {Offset: 3}, 1: {Offset: 4}}}
	committed := make(kadm.OffsetResponses)
	committed.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: "t", Partition: 0, At: 9}})
	committed.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: "t", Partition: 1, At: 2}}) // reset since the report
	reports := []progress.Topic{
		{Name: "new"},
		{Name: "t", Gaps: map[int32]progress.Gap{0: {From: 9, To: 10}, 1: {From: 9, To: 10}, 2: {From: 0, To: 4}}},
	}
	var lags []int64
	for _, p := range addLags(consumerPositions(committed, nil, reports), starts, ends) {
		lags = append(lags, *p.Lag)
	}
	expect.That(lags).Is(t, []int64{3, 4, 0, 8, 6})
}

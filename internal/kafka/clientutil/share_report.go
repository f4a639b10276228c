package clientutil

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/replica/partition/share"
)

// tagShareReport is a tagged field of DescribeShareGroupOffsets. It is empty in a request's group. Each
// partition of the response then has a share.Report as JSON, unless its leader or the coordinator is too old.
const tagShareReport = 10001

// WantsShareReports reports whether a request asks for the leaders' reports, which cost them a read.
func WantsShareReports(g *kmsg.DescribeShareGroupOffsetsRequestGroup) bool {
	return hasTag(&g.UnknownTags, tagShareReport)
}

// SetShareReport puts a report into a response, unless it is nil.
func SetShareReport(p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, r *share.Report) {
	if r != nil {
		b, _ := json.Marshal(r) // it has only numbers
		p.UnknownTags.Set(tagShareReport, b)
	}
}

// AddShareReports sets Queue in the ordered positions of a share group. It stays nil where no report
// arrives. Leaders that have just failed to respond are not asked again.
func AddShareReports(ctx context.Context, client kmsg.Requestor, group string, positions []Position) {
	asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	asked.UnknownTags.Set(tagShareReport, nil)
	for _, p := range positions {
		if !p.share || p.Committed == nil && !p.unstarted {
			continue
		}
		if n := len(asked.Topics); n == 0 || asked.Topics[n-1].Topic != p.Topic {
			asked.Topics = append(asked.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: p.Topic})
		}
		last := &asked.Topics[len(asked.Topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	if len(asked.Topics) == 0 {
		return
	}
	resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{asked}}).RequestWith(ctx, client)
	if err != nil || len(resp.Groups) != 1 {
		return
	}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			var r share.Report
			b, _ := tagValue(&p.UnknownTags, tagShareReport)
			if i, found := slices.BinarySearchFunc(positions, Position{Topic: t.Topic, Partition: p.Partition}, Position.compare); found && json.Unmarshal(b, &r) == nil {
				positions[i].Queue = &r
			}
		}
	}
}

// QueueTotals add up the reports of a share group's partitions.
type QueueTotals struct {
	share.Report
	Unknown int `json:"unknown_partitions"` // left out, because they have no report
}

// SumShareReports returns nil if no position has a report.
func SumShareReports(positions []Position) *QueueTotals {
	sum := &QueueTotals{share.Report{Dropped: new(int64), Redrivable: new(int64)}, len(positions)}
	for _, p := range positions {
		if p.Queue != nil {
			sum.Report, sum.Unknown = sum.Plus(*p.Queue), sum.Unknown-1
		}
	}
	if sum.Unknown == len(positions) {
		return nil
	}
	return sum
}

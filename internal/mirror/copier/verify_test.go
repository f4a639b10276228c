package copier

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestTruncation(t *testing.T) {
	// The copy's last batch has epoch 3, and the source's leader had epoch 4 when it reached offset 10.
	f := func(lastEnd int64, end answer, gapEnd int64, want string) {
		t.Helper()
		copied := feed{next: 10, last: partition.MirroredBatch{End: lastEnd, Epoch: 3}, stored: partition.SourcePosition{SourceEpoch: 4}}
		if got := copied.truncation(end, answer{offset: gapEnd}); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(10, answer{offset: 10, epoch: 3}, 0, "")
	f(10, answer{offset: -1, epoch: -1}, 0, "")
	f(10, answer{offset: 9, epoch: 3}, 0, "to offset 9")
	f(10, answer{offset: 0, epoch: 3}, 0, "to offset 0")
	f(10, answer{offset: 10, epoch: 2}, 0, "leader epoch 3")
	f(0, answer{offset: 10, epoch: 2}, 0, "")
	f(0, answer{offset: 9, epoch: 4}, 0, "to offset 9")
	f(6, answer{offset: 6, epoch: 3}, 10, "")
	f(6, answer{offset: 6, epoch: 3}, -1, "")
	f(6, answer{offset: 6, epoch: 3}, 0, "to offset 0")
}

func TestSameBatch(t *testing.T) {
	batch := func(base int64, epoch int32, value string) record.Batch {
		var builder record.Builder
		builder.Add(1, nil, []byte(value))
		b := builder.Batch()
		b.SetBaseOffset(base)
		b.SetLeaderEpoch(epoch)
		return b
	}
	f := func(b record.Batch, compacted, want bool) {
		t.Helper()
		if sameBatch(partition.MirroredBatchOf(batch(5, -1, "a")), b, compacted) != want {
			t.Errorf("want %t", want)
		}
	}
	f(batch(5, -1, "a"), false, true)
	f(batch(5, -1, "b"), false, false)
	f(batch(5, -1, "longer"), true, true)
	f(batch(5, 1, "a"), true, false)
	f(batch(6, 1, "b"), false, true)
	f(record.Empty(5), false, true)
}

func TestVerificationNeedsEveryResponse(t *testing.T) {
	const listing, lastBatch, finalGap = 0, 3, 4 // the latter are leader epochs
	for _, omitted := range []int32{-1, listing, lastBatch, finalGap} {
		feeds := []*feed{feedOf("a", 0), feedOf("a", 1), feedOf("b", 0)}
		for _, f := range feeds {
			f.next, f.last, f.stored.SourceEpoch = 10, partition.MirroredBatch{End: 6, Epoch: lastBatch}, finalGap
		}
		err := connectTo(t, func(req kmsg.Request, resp kmsg.Response) {
			switch resp := resp.(type) {
			case *kmsg.ListOffsetsResponse:
				if omitted != listing {
					testkafka.ListOffsets(req, resp, func(string, kmsg.ListOffsetsRequestTopicPartition) (int64, int16) { return 2, 0 })
				}
			case *kmsg.OffsetForLeaderEpochResponse:
				for _, topic := range req.(*kmsg.OffsetForLeaderEpochRequest).Topics {
					for _, p := range topic.Partitions {
						if p.LeaderEpoch != omitted && req.(*kmsg.OffsetForLeaderEpochRequest).ReplicaID == -1 {
							end := []kmsg.OffsetForLeaderEpochResponseTopicPartition{{Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, EndOffset: 10}}
							resp.Topics = append(resp.Topics, kmsg.OffsetForLeaderEpochResponseTopic{Topic: topic.Topic, Partitions: end})
						}
					}
				}
			}
		}).verify(t.Context(), feeds)
		for _, f := range feeds {
			if verified := f.stage == comparing && f.sourceStart == 2; err != nil || f.truncated != "" || verified != (omitted < 0) || verified == errors.Is(f.problem, errOmitted) {
				t.Errorf("without response %d: stage %d, %q, %v, %v", omitted, f.stage, f.truncated, f.problem, err)
			}
		}
	}
}

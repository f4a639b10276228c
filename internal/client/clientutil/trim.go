package clientutil

import (
	"cmp"
	"context"
	"fmt"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Trim deletes the records before some offsets, by partition, and returns the new log starts. The offset -1
// is the high watermark. After an error, some records may be deleted.
func (t Topics) Trim(ctx context.Context, topic string, before map[int32]int64) (starts map[int32]int64, _ error) {
	asked := kmsg.DeleteRecordsRequestTopic{Topic: topic}
	for index, offset := range before {
		p := kmsg.DeleteRecordsRequestTopicPartition{Partition: index, Offset: offset}
		tagged.WantTrimMessage.Mark(&p)
		asked.Partitions = append(asked.Partitions, p)
	}
	req := kmsg.DeleteRecordsRequest{TimeoutMillis: t.millis(), Topics: []kmsg.DeleteRecordsRequestTopic{asked}}
	resp, err := req.RequestWith(ctx, t.Client)
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(before) {
		return nil, cmp.Or(err, errNoAnswer)
	}
	starts = make(map[int32]int64)
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode == kerr.PolicyViolation.Code { // no retry helps, whatever the other partitions say
			return nil, trimError(&p)
		}
		starts[p.Partition], err = p.LowWatermark, cmp.Or(err, trimError(&p))
	}
	return starts, err
}

// CheckTrim returns the error that Trim would. It trims before offset 0, which deletes nothing.
func (t Topics) CheckTrim(ctx context.Context, topic string, before map[int32]int64) error {
	nothing := make(map[int32]int64, len(before))
	for index := range before {
		nothing[index] = 0
	}
	_, err := t.Trim(ctx, topic, nothing)
	return err
}

func trimError(p *kmsg.DeleteRecordsResponseTopicPartition) error {
	err := kerr.ErrorForCode(p.ErrorCode)
	if err == nil {
		return nil
	}
	message, _ := tagged.TrimMessage.Get(p)
	return fmt.Errorf("partition %d: %w", p.Partition, Explain(err, message))
}

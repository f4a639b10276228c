package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// After raftsman mirror recopy or a recovery, a partition has other records at the same offsets, in later
// leader epochs. A backup must not join the two histories.

var errTruncated = errors.New("it was truncated and written again during the backup: run the backup again")

// epochReaches reports whether the partition still has a leader epoch's records below an offset.
func (w *partWriter) epochReaches(ctx context.Context, epoch int32, end int64) (reaches bool, err error) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID, req.Topics = -1, []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic:      w.topic.Name,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: w.part.Partition, CurrentLeaderEpoch: -1, LeaderEpoch: epoch}},
	}}
	err = retry(ctx, func() (err error) {
		defer func() {
			if err != nil {
				w.src.forget(w.topic.Name)
			}
		}()
		leader, err := w.src.leader(ctx, w.topic.Name, w.part.Partition)
		if err != nil {
			return err
		}
		resp, err := req.RequestWith(ctx, w.src.broker(leader))
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return cmp.Or(err, error(kerr.LeaderNotAvailable))
		}
		p := resp.Topics[0].Partitions[0]
		reaches = p.EndOffset >= end || p.EndOffset < 0 // which says that epochs are unknown
		return kerr.ErrorForCode(p.ErrorCode)
	})
	return reaches, err
}

// oneHistory reports whether consecutive objects belong to the history of the last one.
func (w *partWriter) oneHistory(ctx context.Context, objects []Object) (bool, error) {
	if !slices.IsSortedFunc(objects, func(a, b Object) int { return cmp.Compare(a.Last.Epoch, b.Last.Epoch) }) {
		return false, nil
	}
	for i, o := range objects {
		if i+1 < len(objects) && o.Next > w.part.Start && o.Last.Epoch != objects[i+1].Last.Epoch {
			if ok, err := w.epochReaches(ctx, o.Last.Epoch, o.Next); !ok || err != nil {
				return false, err
			}
		}
	}
	return true, nil
}

// checkContinues fails unless a response that begins in a leader epoch continues what was copied.
func (w *partWriter) checkContinues(ctx context.Context, epoch int32) error {
	if w.copied == 0 || epoch == w.epoch {
		return nil
	}
	ok, err := w.epochReaches(ctx, w.epoch, w.copied)
	if err == nil && !ok {
		return errTruncated
	}
	return err
}

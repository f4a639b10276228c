package integrity

import (
	"context"
	"fmt"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Earlier versions stored batches without reading their records, and a restore brings
// them back. One replica of each partition decodes its batches to find those.

// reportUnreadable reports the batches in a digest that consumers can't read.
func (c *comparison) reportUnreadable(r cluster.Replica, d *seglog.Digest) error {
	for _, b := range d.Unreadable {
		if b.Offset < c.decoded {
			continue
		}
		err := c.v.emit(VerifyEvent{Difference: &Difference{
			Topic: c.tp.Topic, Partition: c.tp.Partition, Kind: KindUnreadable, Offset: b.Offset, Last: b.Last,
			Copies: []Copy{{
				Node: r.Node, Replica: r.ID, State: CopyIntact, Bytes: b.Bytes, Epoch: b.Epoch,
				Segment: b.Segment, File: b.File, Pos: b.Pos, Reason: b.Reason,
			}},
		}})
		if err != nil {
			return err
		}
	}
	c.decoded = max(c.decoded, d.Next)
	return nil
}

// decodeUpTo decodes the batches that the comparison has passed without a digest: those
// that were compacted.
func (c *comparison) decodeUpTo(ctx context.Context, to int64) error {
	var cursor *seglog.Cursor
	for c.decoded < to && len(c.replicas) > 0 {
		r, from := c.replicas[0].Replica, c.decoded
		asking, cancel := context.WithTimeout(ctx, verifyTimeout)
		reply, err := c.v.in.examineAt(asking, r.Node, verifyRequest{
			TopicID: c.topicID, Partition: c.tp.Partition, Replica: r.ID,
			Digest: &seglog.DigestRequest{From: from, To: to, Decode: true, Cursor: cursor},
		})
		cancel()
		if err != nil {
			c.decoded = to
			return c.incomplete(r, fmt.Sprintf("its records in offsets %d to %d were not decoded: %v", from, to-1, err))
		}
		if reply.Start > from {
			c.decoded = reply.Start
			continue
		}
		if reply.Digest == nil || reply.Digest.Next <= from { // only a gap is left
			c.decoded = to
			return nil
		}
		cursor = reply.Digest.Cursor
		c.v.so.Bytes += reply.Digest.Bytes
		if err := c.reportUnreadable(r, reply.Digest); err != nil {
			return err
		}
		if err := pace.Wait(ctx, c.v.pace, reply.Digest.Bytes); err != nil {
			return err
		}
	}
	return nil
}

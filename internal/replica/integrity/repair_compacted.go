package integrity

import (
	"context"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// compacted mends a segment that could not be fetched from a peer because the peer
// has compacted it meanwhile: nobody may ever have these bytes again. The
// beginning of the damaged replica's log is replaced by the peer's. A replica that
// is closed is opened with a stand-in for the segment first, and mended then.
func (m *repairer) compacted(ctx context.Context, id peers.PartitionID, key corruptSegment, closed *partition.CorruptError, peer cluster.Replica, q segmentRequest) (done bool, err error) {
	reply, err := m.in.examineAt(ctx, peer.Node, verifyRequest{TopicID: id.TopicID, Partition: id.Index, Replica: peer.ID, Layout: true})
	if err != nil || reply.Layout == nil {
		return false, err
	}
	from := reply.Layout.Log
	if closed != nil {
		there, ok := from.Segment(closed.Segment.Base)
		grown := closed.Active && ok && there.Generation == closed.Segment.Generation
		if grown || !compactedAway(closed.Segment, from) {
			return false, nil
		}
		m.log.Info("the other replicas have compacted a corrupt segment; replacing it with theirs", "replica", key.replica, "segment", key.segment)
		if err := m.in.Replicas.MakePlaceholder(closed); err != nil {
			return false, err
		}
		m.placeholders[key] = true
		return true, nil
	}
	p, err := m.in.replica(id.TopicID, id.Index, key.replica)
	if err != nil {
		return false, err
	}
	if !compactedAway(p.Storage().Segment(key.segment), from) {
		return false, nil
	}
	q.Generation = 0 // the peer is open: it knows its segments by their base
	if err := p.Storage().ReplacePrefix(ctx, key.segment, from, m.in.fetchSegment(ctx, peer.Node, q)); err != nil {
		return false, err
	}
	return true, nil
}

// compactedAway says whether another log has something else in a segment's place.
func compactedAway(info seglog.SegmentInfo, other seglog.State) bool {
	if seglog.LifeOf(info.Generation) != other.Life() || info.Base >= other.Compacted.UpTo && info.Base >= other.Compacted.Done {
		return false
	}
	there, ok := other.Segment(info.Base)
	return !ok || !there.Same(info)
}

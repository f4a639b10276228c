package lag

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/share"
)

// position is an offset in a partition.
type position struct {
	TopicID string `json:"topic_id"`
	Index   int32  `json:"partition"`
	Offset  int64  `json:"offset"`
}

func (p position) partition() peers.PartitionID {
	return peers.PartitionID{TopicID: p.TopicID, Index: p.Index}
}

// query asks a partition's leader what follows a position.
type query struct {
	position
	Timestamp int64 `json:"timestamp,omitempty"` // of an earlier answer, which saves the read
	// ShareGroup asks about that group's start offset. Offset then is the start of the earlier answer.
	ShareGroup string `json:"share_group,omitempty"`

	of *group.Position
}

// subject identifies a query from round to round.
type subject struct {
	position
	shareGroup string
}

func (q query) subject() subject {
	if q.ShareGroup != "" {
		q.Offset = 0
	}
	return subject{q.position, q.ShareGroup}
}

type answer struct {
	Start     int64 `json:"start,omitempty"` // of a share group
	Records   int64 `json:"records"`
	Timestamp int64 `json:"timestamp,omitempty"` // of the next record, in ms; 0 if there is none
	Estimated bool  `json:"estimated,omitempty"` // the record is in tiered storage, and may be older
	Expiring  bool  `json:"expiring,omitempty"`  // retention is about to delete it
	End       int64 `json:"end"`
	Before    int64 `json:"before,omitempty"`   // records that precede the position
	Deleted   int64 `json:"deleted,omitempty"`  // offsets between the position and the log's start
	Unstable  int64 `json:"unstable,omitempty"` // offsets from the first open transaction on
	Held      int64 `json:"held,omitempty"`     // records of a share group that are in flight or wait for a retry

	Lost share.Losses `json:"lost,omitzero"`
}

func (m *Monitor) handleQueries(from int32, msg []byte) ([]byte, error) {
	var queries []query
	if err := json.Unmarshal(msg, &queries); err != nil {
		return nil, fmt.Errorf("lag queries of node %d: %w", from, err)
	}
	return json.Marshal(m.answer(queries))
}

// answer has nil for the partitions that this node does not lead or cannot read.
func (m *Monitor) answer(queries []query) []*answer {
	answers := make([]*answer, len(queries))
	for i, q := range queries {
		p, here := m.opts.Replicas.Get(q.partition())
		if !here {
			continue
		}
		shares, o, leading := p.Shares().State()
		from := min(max(q.Offset, o.Start), o.HighWatermark)
		a := answer{Records: o.HighWatermark - from, Timestamp: q.Timestamp, End: o.HighWatermark, Before: from - o.Start}
		a.Unstable = o.HighWatermark - o.LastStable
		if g := shares.Group(q.ShareGroup); q.ShareGroup == "" {
			a.Deleted = max(o.Start-q.Offset, 0)
		} else {
			inFlight, waiting := m.opts.Activity(p, q.ShareGroup)
			a.Held = inFlight + waiting
			if from, a.Records = o.HighWatermark, 0; g != nil && g.Start != share.Unset {
				from, a.Records = min(g.Start, from), g.Lag(from)
			}
			if a.Start = from; g != nil {
				a.Lost = g.Lost
			}
		}
		var err error
		if leading && (q.Timestamp == 0 || from != q.Offset) {
			a.Timestamp, a.Estimated, err = m.timestampAt(p, position{q.TopicID, q.Index, from})
		}
		if leading && err == nil {
			a.Expiring = a.Timestamp != 0 && p.AboutToExpire(from, a.Timestamp)
			answers[i] = &a
		}
	}
	return answers
}

// The search for the next record reads up to searchReads times, each time twice as much.
const firstRead, searchReads = 4 << 10, 10

// nextTimestamp returns the timestamp of the first record from an offset on, or 0. It skips markers and
// aborted records, because a consumer that has read everything may not have committed past them.
// Without a record, resume is where the search has stopped; otherwise it is from. It calls wait while a
// download is pending.
func nextTimestamp(p *partition.Partition, from int64, wait func() error) (ms, resume int64, err error) {
	offset := from
	for i := range searchReads {
		fetch := partition.Fetch{Offset: offset, MaxBytes: firstRead << i, MinOne: true, Committed: true}
		got, err := p.Fetch(fetch)
		for err == nil && got.Pending {
			if err = wait(); err == nil {
				got, err = p.Fetch(fetch)
			}
		}
		if err != nil {
			return 0, from, err
		}
		data, next := bytes.Join(got.Data.Bytes(), nil), got.Data.Next()
		got.Data.Release()
		if len(data) == 0 {
			break
		}
		for aborted, found := record.NewAbortedSet(got.Aborted), false; len(data) > 0; {
			var b record.Batch
			if b, data, err = record.NextBatch(data); err == nil && !b.Control() && !aborted.Has(b) {
				err = record.Records(b, func(at, timestamp int64, _, _ []byte) bool {
					ms, found = timestamp, at >= offset
					return !found
				})
			}
			if found || err != nil {
				return ms, from, err
			}
		}
		offset = next
	}
	return 0, offset, nil
}

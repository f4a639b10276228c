package lag

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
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

	of *group.Position
}

type answer struct {
	Records   int64 `json:"records"`
	Timestamp int64 `json:"timestamp,omitempty"` // of the next record, in ms; 0 if there is none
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
		o, leading := p.Offsets()
		from := min(max(q.Offset, o.Start), o.HighWatermark)
		var err error
		if q.Timestamp == 0 || from != q.Offset {
			q.Timestamp, err = nextTimestamp(p, from)
		}
		if leading && err == nil {
			answers[i] = &answer{Records: o.HighWatermark - from, Timestamp: q.Timestamp}
		}
	}
	return answers
}

// The search for the next record reads up to searchReads times, each time twice as much.
const firstRead, searchReads = 4 << 10, 10

// nextTimestamp returns the timestamp of the first record from an offset on, or 0. It skips markers and
// aborted records, because a consumer that has read everything may not have committed past them.
func nextTimestamp(p *partition.Partition, offset int64) (ms int64, err error) {
	for i := range searchReads {
		got, err := p.Fetch(partition.Fetch{Offset: offset, MaxBytes: firstRead << i, MinOne: true, Committed: true})
		if err != nil {
			return 0, err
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
				return ms, err
			}
		}
		offset = next
	}
	return 0, nil
}

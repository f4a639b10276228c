package rpc

import (
	"cmp"
	"slices"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kmsg"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/model/record"
)

// readCommitted is Kafka's number for the isolation level.
const readCommitted = 1

func checkIsolation(level v1.Isolation) error {
	if _, known := v1.Isolation_name[int32(level)]; !known {
		return refuse(connect.CodeInvalidArgument, "isolation %d is not known: use ISOLATION_READ_UNCOMMITTED or ISOLATION_READ_COMMITTED", level)
	}
	return nil
}

func committedOnly(level v1.Isolation) bool { return level != v1.Isolation_ISOLATION_READ_UNCOMMITTED }

// spelledOut names the default for another node, whose release may have another default.
func spelledOut(level v1.Isolation) v1.Isolation {
	return cmp.Or(level, v1.Isolation_ISOLATION_READ_COMMITTED)
}

// endsAt lists where readers with an isolation level stop.
func (g *Gateway) endsAt(level v1.Isolation) lister {
	if committedOnly(level) {
		return g.admin.ListCommittedOffsets
	}
	return g.admin.ListEndOffsets
}

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// abortFilter finds the aborted batches in one partition of a fetch response. The zero value
// finds none.
type abortFilter struct {
	ahead  []abortedTransaction // by first offset
	inside map[int64]bool       // producers whose abort marker has yet to come
}

func newAbortFilter(all []abortedTransaction) abortFilter {
	slices.SortFunc(all, func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return abortFilter{ahead: all}
}

// hides must see every batch of the response, in order.
func (f *abortFilter) hides(b record.Batch) bool {
	for ; len(f.ahead) > 0 && f.ahead[0].FirstOffset <= b.LastOffset(); f.ahead = f.ahead[1:] {
		if f.inside == nil {
			f.inside = make(map[int64]bool)
		}
		f.inside[f.ahead[0].ProducerID] = true
	}
	if !b.Transactional() || !f.inside[b.ProducerID()] {
		return false
	}
	if m, ok := b.Marker(); ok && !m.Commit {
		delete(f.inside, m.ProducerID)
	}
	return true
}

package txn

import (
	"encoding/binary"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A backup also holds compaction back until it has read a partition: compaction would replace
// values from before its Hold by later ones. It asks every node, in another tagged field.
const (
	partitionIDLen = 16 + 4
	leadershipLen  = partitionIDLen + 4 + 8
)

// PartitionID names a partition by its topic's id.
type PartitionID struct {
	TopicID [16]byte
	Index   int32
}

// CompactionHold asks the replicas of some partitions to begin no compaction for a lease. Repeating
// it renews the lease, and a lease of 0 releases the token's hold.
type CompactionHold struct {
	Hold
	Partitions []PartitionID
}

// Set puts the hold into a request: the lease as in a Hold, the token's length as a u8, the token, and the partitions.
func (h CompactionHold) Set(req *kmsg.ListTransactionsRequest) {
	encoded := appendLease(nil, h.Lease)
	encoded = append(encoded, byte(len(h.Token)))
	encoded = append(encoded, h.Token...)
	encoded, _ = binary.Append(encoded, binary.BigEndian, h.Partitions) // their size is fixed
	tagged.CompactionHold.Set(req, encoded)
}

// CompactionHoldOf returns the hold that a request asks for.
func CompactionHoldOf(req *kmsg.ListTransactionsRequest) (CompactionHold, bool) {
	encoded, _ := tagged.CompactionHold.Get(req)
	if len(encoded) <= leaseLen {
		return CompactionHold{}, false
	}
	tokenLen := int(encoded[leaseLen])
	rest := encoded[leaseLen+1:]
	if tokenLen > maxToken || tokenLen > len(rest) {
		return CompactionHold{}, false
	}
	partitions := rest[tokenLen:]
	h := CompactionHold{
		Hold:       Hold{Token: string(rest[:tokenLen]), Lease: leaseOf(encoded)},
		Partitions: decodeAll[PartitionID](partitions, partitionIDLen),
	}
	return h, len(partitions)%partitionIDLen == 0
}

// Leadership is a leader's answer to a CompactionHold. A majority has confirmed its epoch after
// the request came.
type Leadership struct {
	PartitionID
	Epoch       int32
	Compactions int64 // decided for the partition so far
}

// AddLeaderships adds leaders' responses to those that a response has.
func AddLeaderships(resp *kmsg.ListTransactionsResponse, all []Leadership) {
	encoded, _ := tagged.Leaderships.Get(resp)
	encoded, _ = binary.Append(encoded, binary.BigEndian, all) // their size is fixed
	tagged.Leaderships.Set(resp, encoded)
}

// LeadershipsOf returns the responses to a CompactionHold. ok is false if the server does not know it.
func LeadershipsOf(resp *kmsg.ListTransactionsResponse) (all []Leadership, ok bool) {
	encoded, ok := tagged.Leaderships.Get(resp)
	return decodeAll[Leadership](encoded, leadershipLen), ok
}

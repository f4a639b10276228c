package txn

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A backup also holds compaction back until it has read a partition: compaction would replace
// values from before its Hold by later ones. It asks every node, in another tagged field.
const (
	// Of the request: u32 lease in ms, u8 length, token, PartitionIDs. Of the response: Leaderships.
	tagCompactionHold = 10001

	partitionIDLen = 16 + 4
	leadershipLen  = partitionIDLen + 4 + 8
)

// PartitionID names a partition by its topic's id.
type PartitionID struct {
	TopicID [16]byte
	Index   int32
}

func (p PartitionID) appendTo(b []byte) []byte {
	return binary.BigEndian.AppendUint32(append(b, p.TopicID[:]...), uint32(p.Index))
}

func partitionIDOf(b []byte) PartitionID {
	return PartitionID{[16]byte(b), int32(binary.BigEndian.Uint32(b[16:]))}
}

// CompactionHold asks the replicas of some partitions to begin no compaction for a lease. Repeating
// it renews the lease, and a lease of 0 releases the token's hold.
type CompactionHold struct {
	Hold
	Partitions []PartitionID
}

// Set puts the hold into a request.
func (h CompactionHold) Set(req *kmsg.ListTransactionsRequest) {
	b := binary.BigEndian.AppendUint32(nil, uint32(h.Lease.Milliseconds()))
	b = append(append(b, byte(len(h.Token))), h.Token...)
	for _, p := range h.Partitions {
		b = p.appendTo(b)
	}
	req.UnknownTags.Set(tagCompactionHold, b)
}

// CompactionHoldOf returns the hold that a request asks for.
func CompactionHoldOf(req *kmsg.ListTransactionsRequest) (h CompactionHold, ok bool) {
	b := tag(&req.UnknownTags, tagCompactionHold)
	if len(b) < 5 || b[4] > maxToken || len(b) < 5+int(b[4]) {
		return h, false
	}
	h.Hold = Hold{string(b[5 : 5+b[4]]), time.Duration(binary.BigEndian.Uint32(b)) * time.Millisecond}
	for b = b[5+b[4]:]; len(b) >= partitionIDLen; b = b[partitionIDLen:] {
		h.Partitions = append(h.Partitions, partitionIDOf(b))
	}
	return h, len(b) == 0
}

// Leadership is a leader's answer to a CompactionHold. A majority has confirmed its epoch after
// the request came.
type Leadership struct {
	PartitionID
	Epoch       int32
	Compactions int64 // decided for the partition so far
}

// AddLeaderships puts leaders' answers into a response.
func AddLeaderships(resp *kmsg.ListTransactionsResponse, all []Leadership) {
	be, b := binary.BigEndian, tag(&resp.UnknownTags, tagCompactionHold)
	for _, l := range all {
		b = be.AppendUint64(be.AppendUint32(l.appendTo(b), uint32(l.Epoch)), uint64(l.Compactions))
	}
	resp.UnknownTags.Set(tagCompactionHold, b)
}

// LeadershipsOf returns the answers to a CompactionHold. ok is false if the server does not know it.
func LeadershipsOf(resp *kmsg.ListTransactionsResponse) (all []Leadership, ok bool) {
	be := binary.BigEndian
	resp.UnknownTags.Each(func(n uint32, _ []byte) { ok = ok || n == tagCompactionHold })
	for b := tag(&resp.UnknownTags, tagCompactionHold); len(b) >= leadershipLen; b = b[leadershipLen:] {
		all = append(all, Leadership{partitionIDOf(b), int32(be.Uint32(b[partitionIDLen:])), int64(be.Uint64(b[partitionIDLen+4:]))})
	}
	return all, ok
}

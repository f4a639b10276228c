package group

import (
	"math"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetCommit
//
//	1    generation and member; a commit time for each partition, in this version alone
//	2-4  how long the offsets are to be kept
//	6    leader epochs (KIP-320)
//	7    static members (KIP-345)
//	9    GROUP_ID_NOT_FOUND where it was ILLEGAL_GENERATION; members of KIP-848 groups
//	10   topic ids, beside the names that the caller has found
//
// Below that a caller may put ids beside the names, which are stored with the offsets;
// the response has none, as its client knows of none.
//
// Offsets are written as one batch, and seen by OffsetFetch once that is
// committed.

// commit writes the valid offsets of a request, and responds once they are stored. With a transaction,
// the request is a TxnOffsetCommit (transaction.go).
func (m *Machine) commit(c call, req *kmsg.OffsetCommitRequest, txn *Transaction) {
	transactional := txn != nil
	if err := m.admitCommit(req, transactional); err != nil {
		m.reply(c.waiter, Refuse(req, err))
		return
	}
	g := m.groups[req.Group]
	if g == nil {
		g = m.open(req.Group)
		defer g.closeIfUnused()
	}
	offers := m.offers(g, req)
	m.refuseSealed(offers, transactional)
	writing := m.admitOffers(c.creator, g, offers, transactional)
	resp := commitResponse(req, offers)
	records, accepted := encode(g, offers)
	if len(accepted) == 0 {
		m.reply(c.waiter, resp)
		return
	}
	sender := c.waiter // the write must not keep the request
	g.memory.add(writing)
	write := g.write(records, func(err error) {
		g.memory.add(-writing)
		m.settleOffers(g, accepted, txn, err)
		if err != nil {
			refuseCommits(resp, commitRefusal(err).Code)
		}
		m.reply(sender, resp)
	})
	write.Transaction = txn
}

// admitCommit returns nil if the sender may commit offsets. An existing group decides that itself.
// A commit without a generation may create a group, which then only stores offsets.
func (m *Machine) admitCommit(req *kmsg.OffsetCommitRequest, transactional bool) *kerr.Error {
	switch g := m.groups[req.Group]; {
	case len(req.Group) > maxName:
		return kerr.InvalidGroupID
	case g != nil:
		return g.membership.admitCommit(req, transactional)
	case req.Generation < 0:
		return nil
	case req.Version >= 9:
		return kerr.GroupIDNotFound
	}
	return kerr.IllegalGeneration
}

// isAnonymous reports whether a commit names neither a generation nor a member.
func isAnonymous(req *kmsg.OffsetCommitRequest) bool {
	return req.Generation < 0 && req.MemberID == "" && req.InstanceID == nil
}

// settleOffers applies the outcome of the write of some offsets.
func (m *Machine) settleOffers(g *group, accepted []*offer, txn *Transaction, err error) {
	for _, o := range accepted {
		switch {
		case err != nil:
		case txn != nil:
			m.holdOffset(txn.ProducerID, heldOffset{g, o.topicPartition, o.slot}, o.committed)
		default:
			m.stats.Commits++
			o.slot.count(o.committed, o.slot.undecided)
		}
		g.endOffsetWrite(o.topic, o.partition, o.slot)
	}
}

// offer is one partition's part in a commit.
type offer struct {
	topicPartition
	committed
	err  *kerr.Error
	slot *offset
}

// size estimates the bytes of the offer's record.
func (o *offer) size(g *group) int { return 64 + len(g.name) + len(o.topic) + len(*o.metadata) }

// offers reads the partitions of a commit, in the request's order.
func (m *Machine) offers(g *group, req *kmsg.OffsetCommitRequest) []offer {
	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	now := m.now.UnixMilli()
	expires := int64(-1)
	if req.Version >= 2 && req.Version <= 4 && req.RetentionTimeMillis >= 0 {
		expires = now + min(req.RetentionTimeMillis, math.MaxInt64-now)
	}
	all := make([]offer, 0, n)
	for i := range req.Topics {
		t, from := &req.Topics[i], m.clientOrigin(req.Topics[i].Topic)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			o := offer{topicPartition: topicPartition{t.Topic, p.Partition}}
			o.committed = committed{p.Offset, max(p.LeaderEpoch, -1), false, from, noMetadata, now, expires, t.TopicID}
			if p.LeaderEpoch == KeepOrigin && g.offsets[t.Topic][p.Partition] != nil {
				o.origin = g.offsets[t.Topic][p.Partition].origin
			}
			if req.Version == 1 && p.Timestamp >= 0 {
				o.at, o.postdated = p.Timestamp, p.Timestamp > now
			}
			if p.Metadata != nil {
				o.metadata = interned(*p.Metadata)
			}
			switch {
			case len(t.Topic) > maxName:
				o.err = kerr.UnknownTopicOrPartition
			case m.metadataTooLarge(*o.metadata):
				o.err = kerr.OffsetMetadataTooLarge
			}
			all = append(all, o)
		}
	}
	return all
}

// metadataTooLarge counts as Kafka does, in UTF-16 units.
func (m *Machine) metadataTooLarge(s string) bool {
	if len(s) <= m.cfg.MaxOffsetMetadata {
		return false
	}
	return len(s) > math.MaxInt16 || len(utf16.Encode([]rune(s))) > m.cfg.MaxOffsetMetadata
}

// encode makes the records of a commit, and returns the partitions that are in
// it.
func encode(g *group, offers []offer) ([]Record, []*offer) {
	size := 0
	for i := range offers {
		if offers[i].err == nil {
			size += offers[i].size(g)
		}
	}
	var recs records
	recs.grow(len(offers), size)
	accepted := make([]*offer, 0, len(offers))
	for i := range offers {
		o := &offers[i]
		if o.err != nil {
			continue
		}
		recs.offset(g.name, o.topic, o.partition, &o.committed)
		o.slot = g.slot(o.topic, o.partition)
		o.slot.pending++
		o.slot.sent = &o.committed
		g.countOffset(o.slot)
		accepted = append(accepted, o)
	}
	return recs.done(), accepted
}

// answeredID is the id that the response has for a topic.
func answeredID(req *kmsg.OffsetCommitRequest, t *kmsg.OffsetCommitRequestTopic) (id [16]byte) {
	if req.Version >= 10 {
		id = t.TopicID
	}
	return id
}

func commitResponse(req *kmsg.OffsetCommitRequest, offers []offer) *kmsg.OffsetCommitResponse {
	resp := kmsg.NewPtrOffsetCommitResponse()
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	partitions := make([]kmsg.OffsetCommitResponseTopicPartition, len(offers))
	for i := range req.Topics {
		n := len(req.Topics[i].Partitions)
		t := &resp.Topics[i]
		t.Topic, t.TopicID, t.Partitions = req.Topics[i].Topic, answeredID(req, &req.Topics[i]), partitions[:n:n]
		for j := range t.Partitions {
			t.Partitions[j].Partition, t.Partitions[j].ErrorCode = offers[j].partition, code(offers[j].err)
		}
		partitions, offers = partitions[n:], offers[n:]
	}
	return resp
}

// refuseCommits gives an error to all partitions that had none.
func refuseCommits(resp *kmsg.OffsetCommitResponse, code int16) {
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			if p := &resp.Topics[i].Partitions[j]; p.ErrorCode == 0 {
				p.ErrorCode = code
			}
		}
	}
}

package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/share"
)

// renewals is how often within offsets.retention.minutes an unchanged offset of a mirrored topic is
// written again. So most of its retention is left after a failover.
const renewals = 10

// MirrorCommit has a group's offsets from a mirror's source, with the local topics' names and ids. A
// negative offset only keeps the stored one from expiring. The response is a *MirrorResponse.
type MirrorCommit struct {
	*kmsg.OffsetCommitRequest
	Share bool // they are the start offsets of a share group, which is created if it is missing

	// The remaining fields need featurelevel.Switches.

	Mark bool // records that a mirror has stored the offsets
	// Claim makes the offsets of a group with members here their own. A consumer of a quiet topic may never commit.
	Claim bool
	// Expected, if it is not nil, has the stored offsets in the request's order, and lets them move in both
	// directions. If one that would change is not as expected, the commit fails with UNSTABLE_OFFSET_COMMIT.
	Expected []int64
	Remove   bool // deletes the offsets instead, except a client's own
	// Finished, if it is not nil, has a share group's sets in the request's order. A known one replaces the
	// partition's state, unless that would undo the work of clients here. It lowers the start only with Reopens or Expected.
	Finished []share.Finished
	Reopens  []bool // for each of Finished; see ShareResult
}

func (c MirrorCommit) replaces() bool { return c.Expected != nil }

func (c MirrorCommit) outdated(i int, stored int64) bool {
	return c.replaces() && c.Expected[i] != stored
}

func (c MirrorCommit) origin() origin {
	if c.Mark {
		return copied
	}
	return 0
}

// MirrorResponse is the outcome of a MirrorCommit. After an error, some offsets of a very large
// commit may be stored.
type MirrorResponse struct {
	kmsg.OffsetCommitResponse
	ErrorCode int16
	InUse     bool // by members, a transaction or a group of another type, so nothing was stored
	// Stored has the offsets from before the request, in its order; -1 is none. It is nil, with InUse,
	// if a group of another type has the name.
	Stored []int64
	// Own says which of those a client has set since the topic began to be mirrored.
	Own []bool
	// With MirrorCommit.Finished: the sums of the sets from before the request, and which of them it replaces.
	Sums     []uint64
	Replaced []bool
}

// commitMirrored changes the offsets of a group that is not in use.
func (m *Machine) commitMirrored(w waiter, req MirrorCommit) {
	g := m.groups[req.Group]
	if g == nil {
		g = m.open(req.Group)
		defer m.closeUnused(g)
	}
	resp := &MirrorResponse{InUse: len(g.order) > 0 || g.consumers != nil && len(g.consumers.members) > 0}
	respond := func(err *kerr.Error) {
		resp.ErrorCode = code(err)
		m.reply(w, resp)
	}
	claims := resp.InUse && req.Claim
	var changes, claimed []offer
	var removed []topicPartition
	var err *kerr.Error
	for i, o := range m.offers(g, req.OffsetCommitRequest) {
		if t := m.topics.byName[o.topic]; t == nil || t.ID != o.topicID || o.partition < 0 || o.partition >= t.Partitions {
			o.err = kerr.UnknownTopicID
		}
		old := g.offsets[o.topic][o.partition]
		stored := old.fetch(o.partition, o.topicID, false).Offset
		resp.Stored, err, o.epoch = append(resp.Stored, stored), cmp.Or(err, o.err), -1
		own := m.ownOffset(o.topic, old)
		resp.Own, o.origin = append(resp.Own, own), req.origin()
		moves := o.offset > max(stored, -1) || req.replaces() && o.offset >= 0 && o.offset < stored
		removes := req.Remove && stored >= 0 && !own
		switch {
		case old != nil && len(old.undecided) > 0:
			resp.InUse = true
		case old != nil && old.pending > 0: // what the log will have is not known yet
			err = cmp.Or(err, kerr.UnstableOffsetCommit)
		case claims && stored >= 0 && !own:
			claimed = append(claimed, m.renewal(o.topicPartition, old))
			claimed[len(claimed)-1].origin = m.clientOrigin(o.topic)
		case (moves || removes) && req.outdated(i, stored):
			err = cmp.Or(err, kerr.UnstableOffsetCommit)
		case removes:
			removed = append(removed, o.topicPartition)
		case moves, stored >= 0 && o.offset == stored && (old.epoch < 0 || !own) && *o.metadata != *old.metadata:
			changes = append(changes, o)
		case stored >= 0 && m.renewalDue(old.at):
			changes = append(changes, m.renewal(o.topicPartition, old))
		}
	}
	switch {
	case len(claimed) > 0:
		m.storeMirrored(g, claimed, func(*kerr.Error) { respond(nil) }) // the next round repeats it
	case resp.InUse:
		respond(nil)
	case len(g.name) > maxName:
		respond(kerr.InvalidGroupID)
	case g.state == dead:
		respond(kerr.CoordinatorNotAvailable)
	case err == nil && len(removed) > 0:
		m.forget(g, removed, func(failed error) {
			if failed != nil {
				err = commitRefusal(failed)
			}
			respond(err)
		})
	case err != nil || len(changes) == 0:
		respond(err)
	default:
		m.storeMirrored(g, changes, respond)
	}
}

// renewalDue reports whether a time in Unix ms is at least one period of renewal ago.
func (m *Machine) renewalDue(since int64) bool {
	return m.cfg.OffsetsRetention >= 0 && m.now.UnixMilli()-since >= m.cfg.OffsetsRetention.Milliseconds()/renewals
}

func (m *Machine) renewal(p topicPartition, old *offset) offer {
	o := offer{topicPartition: p, committed: old.committed}
	o.at, o.postdated = m.now.UnixMilli(), false
	return o
}

// renewUnfollowed keeps the offsets of mirrored topics while their source cannot say whether it
// still has them: during an outage, a pause or a halt.
func (m *Machine) renewUnfollowed(g *group) {
	if m.cfg.Followed == nil || g.state == dead {
		return
	}
	var due []offer
	for topic, partitions := range g.offsets {
		if at, mirrored := m.cfg.Followed(topic); !mirrored || !m.renewalDue(at.UnixMilli()) {
			continue
		}
		for partition, o := range partitions {
			if o.known && o.pending == 0 && len(o.undecided) == 0 && o.expires < 0 && m.renewalDue(o.at) {
				due = append(due, m.renewal(topicPartition{topic, partition}, o))
			}
		}
	}
	if len(due) > 0 {
		slices.SortFunc(due, func(a, b offer) int {
			return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
		})
		m.storeMirrored(g, due, func(*kerr.Error) {}) // the next check repeats it
	}
}

// storeMirrored writes at least one offset, if the budget has room for all. A whole group's offsets
// may need several batches. done is called once, with the first error.
func (m *Machine) storeMirrored(g *group, offers []offer, done func(*kerr.Error)) {
	writing := m.admitOffers(nil, g, offers, false)
	failed := offers[0].err
	if failed != nil {
		done(failed)
		return
	}
	g.memory.add(writing)
	for len(offers) > 0 {
		n := 0
		for size := 0; n < len(offers) && size < m.maxWrite; n++ {
			size += offers[n].size(g)
		}
		last := n == len(offers)
		recs, accepted := encode(g, offers[:n])
		offers = offers[n:]
		m.write(g, recs, func(err error) {
			if m.settleOffers(g, accepted, nil, err); err != nil {
				failed = cmp.Or(failed, commitRefusal(err))
			}
			if last {
				g.memory.add(-writing)
				done(failed)
			}
		})
	}
}

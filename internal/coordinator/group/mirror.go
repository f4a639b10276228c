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

// commitMirrored serves a MirrorCommit. It changes the offsets of a group that is not in use.
func (m *Machine) commitMirrored(w waiter, req MirrorCommit) {
	g := m.groups[req.Group]
	if g == nil {
		g = m.open(req.Group)
		defer g.closeIfUnused()
	}
	if !g.membership.groupType().commitsOffsets {
		m.reply(w, &MirrorResponse{InUse: true})
		return
	}
	plan := m.planMirrored(g, req)
	respond := func(err *kerr.Error) {
		plan.resp.ErrorCode = code(err)
		m.reply(w, plan.resp)
	}
	switch {
	case len(plan.claimed) > 0:
		m.storeMirrored(g, plan.claimed, func(*kerr.Error) { respond(nil) }) // after a failure, the next round repeats it
	case plan.resp.InUse:
		respond(nil)
	case len(g.name) > maxName:
		respond(kerr.InvalidGroupID)
	case g.state == dead:
		respond(kerr.CoordinatorNotAvailable)
	case plan.err != nil:
		respond(plan.err)
	case len(plan.removed) > 0:
		g.eraseOffsets(plan.removed, func(err error) {
			if err != nil {
				respond(commitRefusal(err))
			} else {
				respond(nil)
			}
		})
	case len(plan.changed) > 0:
		m.storeMirrored(g, plan.changed, respond)
	default:
		respond(nil)
	}
}

// mirrorPlan is what a MirrorCommit would do to a group's committed offsets.
type mirrorPlan struct {
	resp    *MirrorResponse // without its error code
	claimed []offer         // stored offsets that become a client's own
	changed []offer         // new offsets, and unchanged ones that are renewed
	removed []topicPartition
	err     *kerr.Error // the first one of any partition
}

// planMirrored compares the offsets of a MirrorCommit with the stored ones. It changes nothing.
func (m *Machine) planMirrored(g *group, req MirrorCommit) mirrorPlan {
	hasMembers := g.membership.memberCount() > 0
	plan := mirrorPlan{resp: &MirrorResponse{InUse: hasMembers}}
	for i, o := range m.offers(g, req.OffsetCommitRequest) {
		o.epoch = -1 // the source's leader epochs mean nothing here
		o.origin = req.origin()
		if t := m.topics.byName[o.topic]; !t.hasPartition(o.partition) || t.ID != o.topicID {
			o.err = kerr.UnknownTopicID
		}
		plan.err = cmp.Or(plan.err, o.err)

		old := g.offsets[o.topic][o.partition]
		stored := old.fetch(o.partition, o.topicID, false).Offset
		own := m.ownOffset(o.topic, old)
		plan.resp.Stored = append(plan.resp.Stored, stored)
		plan.resp.Own = append(plan.resp.Own, own)

		replaceable := stored >= 0 && !own
		lowers := req.replaces() && o.offset >= 0 && o.offset < stored
		moves := o.offset > max(stored, -1) || lowers
		removes := req.Remove && replaceable
		switch {
		case old != nil && len(old.undecided) > 0:
			plan.resp.InUse = true
		case old != nil && old.pending > 0: // what the log will have is not known yet
			plan.err = cmp.Or(plan.err, kerr.UnstableOffsetCommit)
		case req.Claim && hasMembers && replaceable:
			claimed := m.renewal(o.topicPartition, old)
			claimed.origin = m.clientOrigin(o.topic)
			plan.claimed = append(plan.claimed, claimed)
		case (moves || removes) && req.outdated(i, stored):
			plan.err = cmp.Or(plan.err, kerr.UnstableOffsetCommit)
		case removes:
			plan.removed = append(plan.removed, o.topicPartition)
		case moves, stored >= 0 && o.offset == stored && old.takesMetadata(o.metadata, own):
			plan.changed = append(plan.changed, o)
		case stored >= 0 && m.renewalDue(old.at):
			plan.changed = append(plan.changed, m.renewal(o.topicPartition, old))
		}
	}
	return plan
}

// takesMetadata reports whether a mirror's metadata differs from the offset's, and may replace it. That of
// a client's own offset with a leader epoch stays.
func (o *offset) takesMetadata(metadata *string, own bool) bool {
	return *metadata != *o.metadata && (o.epoch < 0 || !own)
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
			settled := o.known && o.pending == 0 && len(o.undecided) == 0
			if settled && o.expires < 0 && m.renewalDue(o.at) {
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
		g.write(recs, func(err error) {
			m.settleOffers(g, accepted, nil, err)
			if err != nil {
				failed = cmp.Or(failed, commitRefusal(err))
			}
			if last {
				g.memory.add(-writing)
				done(failed)
			}
		})
	}
}

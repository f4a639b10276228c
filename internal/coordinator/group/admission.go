package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

// A request that would add to the groups' memory needs room in Config.Budget. One that adds
// nothing is never refused. The codes are those that clients report to the application.

// What counts as budget.Routine, in bytes.
const (
	smallMembership = 64 << 10 // the members of any existing group
	smallMetadata   = 256      // the growth of an offset's metadata
)

// admitMembers asks for n more bytes for the members of a group, which need not exist. Up to twice
// the usual is routine, because restarted members join before their old sessions have ended. But
// one group must not take the whole reserve.
func (m *Machine) admitMembers(by budget.Creator, name string, n int64) error {
	switch g := m.groups[name]; {
	case g == nil:
		return m.memory.budget.AdmitFor(by, groupSize(name)+n, budget.Creation)
	case g.memory.members+n <= 2*min(g.memory.usual, m.memory.budget.Reserve()/4)+smallMembership:
		return m.memory.budget.AdmitFor(by, n, budget.Routine)
	}
	return m.memory.budget.AdmitFor(by, n, budget.Growth)
}

// admitCall refuses a JoinGroup or ConsumerGroupHeartbeat that the budget has no room for, and then
// returns false.
func (m *Machine) admitCall(name string, c call) bool {
	g, n := m.groups[name], int64(0)
	switch req := c.req.(type) {
	case *kmsg.JoinGroupRequest:
		n = joinGrowth(g, c.client, req)
		if m.admitMembers(c.creator, name, n) != nil {
			m.refuseJoin(c.waiter, kerr.GroupMaxSizeReached, req.MemberID)
			return false
		}
	case ConsumerHeartbeat:
		if n = heartbeatGrowth(g, c.client, req); n <= 0 {
			break
		}
		if err := m.admitMembers(c.creator, name, n); err != nil {
			m.reply(c.waiter, fail(kerr.GroupMaxSizeReached, "%v.", err).response())
			return false
		}
	}
	if n > 0 && g != nil && g.consumers != nil && g.state != dead { // many requests may share the next flush
		g.consumers.estimated = true
		g.memory.resize(&g.memory.consumers, g.memory.consumers+n)
	}
	return true
}

// joinGrowth is what a JoinGroup adds to a group of either type, which may be nil.
func joinGrowth(g *group, c Client, req *kmsg.JoinGroupRequest) int64 {
	n := memberSize(c, orEmpty(req.InstanceID), nil)
	for _, p := range req.Protocols {
		n += int64(protocolBytes + len(p.Name) + len(p.Metadata))
	}
	switch {
	case g == nil:
	case g.consumers != nil:
		if x, _ := g.consumers.find(req.MemberID, req.InstanceID); x != nil {
			n -= x.profile.size()
		}
	default:
		x := g.members[req.MemberID]
		if req.InstanceID != nil {
			x = g.static[*req.InstanceID]
		}
		if x != nil {
			n -= x.counted - int64(len(x.assignment))
		}
	}
	return n
}

// heartbeatGrowth is what a heartbeat adds to a group, which may be nil, before it is assigned.
func heartbeatGrowth(g *group, c Client, req ConsumerHeartbeat) (n int64) {
	var x *consumer
	if g != nil && g.consumers != nil {
		x, _ = g.consumers.find(req.MemberID, req.InstanceID)
	}
	regex := req.SubscribedTopicRegex
	switch {
	case req.MemberEpoch < 0, x == nil && req.MemberEpoch != epochJoin:
		return 0
	case x == nil:
		return memberSize(c, orEmpty(req.InstanceID), nil) + int64(len(req.MemberID)+len(orEmpty(req.RackID))) +
			namesSize(req.SubscribedTopicNames) + patternSize(orEmpty(regex))
	}
	if req.RackID != nil {
		n += int64(len(*req.RackID) - len(x.rack))
	}
	names, old := req.SubscribedTopicNames, x.subscription
	if names == nil {
		names = old.names
	}
	if regex != nil && *regex != old.regex() {
		n += patternSize(*regex) + namesSize(names)
	} else if req.SubscribedTopicNames != nil && !slices.Equal(sortedNames(names), old.names) {
		n += namesSize(names) // other members may keep the old subscription
	}
	return n + int64(len(c.ID)-len(x.client.ID)+len(req.MemberID)-len(x.id))
}

// admitAssignment asks for room for a leader's assignment in the place of the last one.
func (m *Machine) admitAssignment(by budget.Creator, g *group, shares map[string][]byte) error {
	n := 0
	for _, x := range g.order {
		n += len(shares[x.id]) - len(x.assignment)
	}
	return m.admitMembers(by, g.name, int64(n))
}

// admitOffers refuses all offsets of a commit if the budget has no room for them. Otherwise it
// returns the bytes to count while their records, which repeat the group's name, are being written.
func (m *Machine) admitOffers(by budget.Creator, g *group, offers []offer, transactional bool) (writing int64) {
	n, priority := int64(0), budget.Routine
	for i := range offers {
		o := &offers[i]
		if o.err != nil {
			continue
		}
		writing += 2 * longName(g.name)
		firstOfTopic := i == 0 || offers[i-1].topic != o.topic
		if firstOfTopic && g.offsets[o.topic] == nil {
			n += topicSize(o.topic)
		}
		more := metadataSize(o.metadata)
		if slot := g.offsets[o.topic][o.partition]; slot == nil {
			n, priority = n+offsetBytes+longName(g.name), budget.Growth
		} else if transactional {
			n += offsetBytes
		} else {
			more -= metadataSize(slot.metadata)
		}
		if n += max(more, 0); more > smallMetadata {
			priority = budget.Growth
		}
	}
	isNew := !g.kept && g.memory.members == 0
	if isNew && n > 0 {
		n += groupSize(g.name)
		priority = budget.Creation
	}
	if m.memory.budget.AdmitFor(by, n+writing, priority) == nil {
		return writing
	}
	for i := range offers {
		offers[i].err = cmp.Or(offers[i].err, kerr.InvalidCommitOffsetSize)
	}
	return 0
}

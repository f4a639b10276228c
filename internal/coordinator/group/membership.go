package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A membership is the part of a group that depends on its type: the members, their assignments, and
// the records that store them. classicGroup, consumerGroup and shareGroup implement it, and each embeds
// its group. The requests of a type's own protocol go to that type directly (requests.go).
type membership interface {
	// groupType returns the same value for all groups of a type.
	groupType() groupType

	// memberCount returns the number of members.
	memberCount() int

	// sessions returns the session of each member, in a fixed order.
	sessions(now time.Time) []memberSession

	// subscribes reports whether a member may be reading a topic from the group's committed offsets.
	// Those offsets then neither expire nor can be deleted one by one.
	subscribes(topic string) bool

	// admitCommit returns nil if the sender may commit offsets. It may renew the sender's session.
	// It is also called while the group is dead, and must then refuse.
	admitCommit(req *kmsg.OffsetCommitRequest, transactional bool) *kerr.Error

	// settle stores what has changed, and sends the responses that waited for that. It is called after
	// requests that can change the members, and whenever the outbox has become idle. It must do nothing
	// while the outbox is busy or the group is dead.
	settle()

	// adapt reacts to a change outside the group, if that concerns this type.
	adapt(change)

	// refuseWaiting responds with an error to each request that the membership holds. It is called when
	// a write of the outbox is refused, and when the machine resigns.
	refuseWaiting(err *kerr.Error)

	// delete serves a DeleteGroups request, and responds now or later. The outbox is idle.
	delete(c call)

	// tombstones returns the records that delete a group without members, apart from its offsets. It
	// returns none if the log has no other record of the group.
	tombstones() []Record

	// addReads adds the members' subscriptions and assignments to a Reader.
	addReads(r *Reader)

	// positions returns the group's positions that are not committed offsets.
	positions() []Position
}

// groupType has the constant facts about a type of group.
type groupType struct {
	name           string // in ListGroups
	commitsOffsets bool   // its positions are committed offsets, which the core stores
	expires        bool   // a group without members and offsets is deleted
}

// A change is an event outside a group that may affect it. One field is set.
type change struct {
	maxSizeLowered   bool // Config.MaxSize
	assignmentInputs bool // the topics, the ACLs or the configuration
	deletedTopics    []DeletedTopic
}

// membershipOf returns nil if the group does not exist.
func (m *Machine) membershipOf(name string) membership {
	if g := m.groups[name]; g != nil {
		return g.membership
	}
	return nil
}

// adaptAll passes a change to all groups.
func (m *Machine) adaptAll(c change) {
	for _, g := range m.sorted() {
		g.membership.adapt(c)
	}
}

// convert replaces the group's membership, which must have no members or timers left. The caller
// stores the new one.
func (g *group) convert(to membership, protocolType string) {
	g.m.groupsByType[g.membership.groupType()]--
	g.m.groupsByType[to.groupType()]++
	g.membership = to
	g.protocolType = protocolType
	g.everWritten = true
	g.memory.resize(&g.memory.protocol, g.protocolTypeSize())
}

// hasRecords reports whether the log may hold records of the group other than its offsets.
func (g *group) hasRecords() bool { return len(g.membership.tombstones()) > 0 }

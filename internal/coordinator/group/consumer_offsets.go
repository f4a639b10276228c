package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkConsumerCommit is checkCommit for a KIP-848 group. A member may use an older epoch for
// partitions that it has had since then (KIP-1251): a heartbeat can overtake a commit.
func (m *Machine) checkConsumerCommit(c *consumerGroup, req *kmsg.OffsetCommitRequest, transactional bool) *kerr.Error {
	anonymous := req.MemberID == "" && req.InstanceID == nil
	if req.Generation < 0 && (len(c.members) == 0 || transactional && anonymous) {
		return nil
	}
	x := c.members[req.MemberID]
	switch {
	case x == nil:
		return kerr.UnknownMemberID
	case x.classic == nil && !transactional && req.Version < 9:
		return kerr.UnsupportedVersion
	case req.Generation == x.epoch, req.Generation < x.epoch && m.ownedSince(c, x, req):
		return nil
	case x.classic != nil, transactional && req.Version < 10:
		return kerr.IllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// ownedSince reports whether a member has had all partitions of a commit since the commit's epoch.
func (m *Machine) ownedSince(c *consumerGroup, x *consumer, req *kmsg.OffsetCommitRequest) bool {
	for _, t := range req.Topics {
		topic := m.topics.byName[t.Topic]
		if topic == nil {
			return false
		}
		for _, p := range t.Partitions {
			if o := c.owners[partitionID{topic.ID, p.Partition}]; o.member != x || o.since > req.Generation {
				return false
			}
		}
	}
	return true
}

// checkFetch checks the member that an OffsetFetch names, which only KIP-848 groups do.
func (m *Machine) checkFetch(req *kmsg.OffsetFetchRequest) *kerr.Error {
	if req.Version < 9 || len(req.Groups) != 1 {
		return nil
	}
	asked := &req.Groups[0]
	g, id := m.groups[asked.Group], orEmpty(asked.MemberID)
	if g == nil || g.consumers == nil || id == "" && asked.MemberEpoch < 0 {
		return nil
	}
	switch x := g.consumers.members[id]; {
	case x == nil:
		return kerr.UnknownMemberID
	case x.epoch == asked.MemberEpoch:
		return nil
	case x.classic != nil:
		return kerr.IllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// admitCommit requires a member's epoch. A member may use an older one for partitions that it has owned
// since then (KIP-1251), because a heartbeat can overtake a commit. Without an epoch, anybody may commit
// to an empty group, and a transaction to any group.
func (g *consumerGroup) admitCommit(req *kmsg.OffsetCommitRequest, transactional bool) *kerr.Error {
	x := g.members[req.MemberID]
	switch {
	case g.state == dead:
		return kerr.CoordinatorNotAvailable
	case len(g.members) == 0 && req.Generation < 0, transactional && isAnonymous(req):
		return nil
	case x == nil:
		return kerr.UnknownMemberID
	case x.classic == nil && !transactional && req.Version < 9:
		return kerr.UnsupportedVersion
	case req.Generation == x.epoch, req.Generation < x.epoch && g.ownedSince(x, req):
		return nil
	case x.classic != nil, transactional && req.Version < 10: // these clients do not know STALE_MEMBER_EPOCH
		return kerr.IllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// ownedSince reports whether a member has owned all partitions of a commit since the commit's epoch.
func (g *consumerGroup) ownedSince(x *consumer, req *kmsg.OffsetCommitRequest) bool {
	for _, t := range req.Topics {
		topic := g.m.topics.byName[t.Topic]
		if topic == nil {
			return false
		}
		for _, p := range t.Partitions {
			owner := g.owners[partitionID{topic: topic.ID, index: p.Partition}]
			if owner.member != x || owner.since > req.Generation {
				return false
			}
		}
	}
	return true
}

// checkFetch validates the member id and epoch that KIP-848 has added to OffsetFetch. Other types of group ignore them.
func (r consumerRequests) checkFetch(req *kmsg.OffsetFetchRequest) *kerr.Error {
	if req.Version < 9 || len(req.Groups) != 1 {
		return nil
	}
	requested := &req.Groups[0]
	id := orEmpty(requested.MemberID)
	anonymous := id == "" && requested.MemberEpoch < 0
	g, isConsumerGroup := r.m.membershipOf(requested.Group).(*consumerGroup)
	if anonymous || !isConsumerGroup {
		return nil
	}
	switch x := g.members[id]; {
	case x == nil:
		return kerr.UnknownMemberID
	case x.epoch == requested.MemberEpoch:
		return nil
	case x.classic != nil:
		return kerr.IllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

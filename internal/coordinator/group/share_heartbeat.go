package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareGroupHeartbeat, version 1. A field that is null has not changed since the member's last heartbeat.

const (
	// initializeWait is how long a new subscription's response waits for partitions to be initialized.
	initializeWait = 500 * time.Millisecond
	// checkIntervals is the number of heartbeat intervals between two checks for lost state.
	checkIntervals = 2
)

// shareResponse returns the failure as the response to a ShareGroupHeartbeat.
func (f *failure) shareResponse() kmsg.Response {
	return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: f.code.Code, ErrorMessage: &f.message}
}

// checkShareHeartbeat validates what does not depend on the group.
func checkShareHeartbeat(c Client, req *kmsg.ShareGroupHeartbeatRequest) *failure {
	longest := max(longestOf(req.MemberID, orEmpty(req.RackID), c.ID), longestOf(req.SubscribedTopicNames...))
	size := encodedSize(req.SubscribedTopicNames)
	switch {
	case isBlank(&req.MemberID):
		return fail(kerr.InvalidRequest, "MemberId can't be empty.")
	case isBlank(&req.GroupID):
		return fail(kerr.InvalidRequest, "GroupId can't be empty.")
	case isBlank(req.RackID):
		return fail(kerr.InvalidRequest, "RackId can't be empty.")
	case req.MemberEpoch == epochJoin && len(req.SubscribedTopicNames) == 0:
		return fail(kerr.InvalidRequest, "A member that joins must subscribe to a topic.")
	case req.MemberEpoch < epochLeave:
		return fail(kerr.InvalidRequest, "MemberEpoch is invalid.")
	case longest > maxName:
		return fail(kerr.InvalidRequest, "A name has %d bytes; at most %d are allowed.", longest, maxName)
	case size > maxSubscription:
		return fail(kerr.InvalidRequest, "The topic names have %d bytes; at most %d are allowed.", size, maxSubscription)
	}
	return nil
}

func (r shareRequests) heartbeat(c call, req *kmsg.ShareGroupHeartbeatRequest) {
	if f := r.applyHeartbeat(c, req); f != nil {
		r.m.reply(c.waiter, f.shareResponse())
	}
}

// applyHeartbeat lets a member join, stay or leave, and responds after a flush. After a failure nothing
// has changed, and the caller responds.
func (r shareRequests) applyHeartbeat(c call, req *kmsg.ShareGroupHeartbeatRequest) *failure {
	if f := checkShareHeartbeat(c.client, req); f != nil {
		return f
	}
	g, f := r.find(req.GroupID)
	if f != nil && req.MemberEpoch == epochJoin {
		return r.join(c, req) // it creates a missing group, and fails for any other reason
	}
	if f != nil {
		return f
	}
	x, f := g.findSender(req)
	switch {
	case f != nil:
		return f
	case x == nil:
		return r.join(c, req)
	case req.MemberEpoch == epochLeave:
		g.remove(x)
		g.accept(c).finish(&kmsg.ShareGroupHeartbeatResponse{MemberID: new(x.id), MemberEpoch: epochLeave})
		return nil
	}
	return r.update(g, x, c, req)
}

// findSender returns the member that sent a heartbeat, or nil for a new one that may join. It accepts a
// member's previous epoch, because the response with the current one may have been lost.
func (g *shareGroup) findSender(req *kmsg.ShareGroupHeartbeatRequest) (*shareMember, *failure) {
	x := g.members[req.MemberID]
	epoch := req.MemberEpoch
	switch maxSize := g.m.cfg.Share.MaxSize; {
	case x == nil && epoch != epochJoin:
		return nil, unknownMember(g.name, req.MemberID)
	case x == nil && len(g.members) >= maxSize:
		return nil, fail(kerr.GroupMaxSizeReached, "The share group already has %d members: raise group.share.max.size.", maxSize)
	case epoch > 0 && epoch != x.epoch && epoch != x.previous:
		return nil, fail(kerr.FencedMemberEpoch, "The member's epoch is %d, not %d. It must join again.", x.epoch, epoch)
	}
	return x, nil
}

// join adds the sender of a first heartbeat to its group, which it creates if necessary.
func (r shareRequests) join(c call, req *kmsg.ShareGroupHeartbeatRequest) *failure {
	x := &shareMember{id: req.MemberID}
	x.apply(c.client, req)
	g, f := r.open(c.creator, req.GroupID, x.names, x.size())
	if f != nil {
		return f
	}
	g.reserve(x.size())
	g.add(x)
	g.unsaved[x.id] = allRecords
	g.acceptHeartbeat(x, c, req, true)
	return nil
}

// update serves the heartbeat of a known member. If it changes the member, the group must have room for that.
func (r shareRequests) update(g *shareGroup, x *shareMember, c call, req *kmsg.ShareGroupHeartbeatRequest) *failure {
	updated := *x
	updated.apply(c.client, req)
	newTopics := !slices.Equal(updated.names, x.names)
	if newTopics || updated.rack != x.rack || updated.client != x.client {
		growth := updated.size() - x.size()
		if _, f := r.open(c.creator, g.name, updated.names, growth); f != nil {
			return f
		}
		g.reserve(growth)
		x.apply(c.client, req)
		g.unsaved[x.id] |= memberRecord
	}
	g.acceptHeartbeat(x, c, req, newTopics)
	return nil
}

// apply copies the fields that a heartbeat has to the member.
func (x *shareMember) apply(c Client, req *kmsg.ShareGroupHeartbeatRequest) {
	x.client = c
	if req.RackID != nil {
		x.rack = *req.RackID
	}
	if req.SubscribedTopicNames != nil {
		x.names = sortedNames(req.SubscribedTopicNames)
	}
}

// reserve counts the bytes that a request adds, until the next flush counts exactly. Otherwise all
// requests that share that flush would be admitted to the same room.
func (g *shareGroup) reserve(growth int64) { g.memory.resize(&g.counted, g.counted+growth) }

// acceptHeartbeat renews a member's session, and notes in the ledger that its topics are in use. With
// newTopics, the response waits up to initializeWait for their partitions.
func (g *shareGroup) acceptHeartbeat(x *shareMember, c call, req *kmsg.ShareGroupHeartbeatRequest, newTopics bool) {
	deadline := g.m.now
	if newTopics {
		deadline = deadline.Add(initializeWait)
		g.review = always
		g.ledger.retryNow()
	}
	g.renewSession(x)
	g.ledger.usedBy(c.creator)
	g.ledger.claim(x.names...)
	g.ledger.check(checkIntervals * g.timing().HeartbeatInterval)
	g.accept(c).respond = func() kmsg.Response { return g.heartbeatResponse(x, req, deadline) }
}

// heartbeatResponse moves the member to its target during a flush. Until the deadline, it returns nil
// while some of the subscribed partitions are being initialized.
func (g *shareGroup) heartbeatResponse(x *shareMember, req *kmsg.ShareGroupHeartbeatRequest, deadline time.Time) kmsg.Response {
	interval := g.timing().HeartbeatInterval
	switch pending, refused := g.ledger.progress(x.names); {
	case g.members[x.id] != x:
		return unknownMember(g.name, x.id).shareResponse()
	case pending && g.m.now.Before(deadline):
		if !g.wake.isSet() || deadline.Before(g.wake.at) {
			g.m.timers.set(&g.wake, deadline)
		}
		return nil
	case pending:
		interval = min(interval, awaitingInterval)
	case refused != nil && len(x.target) == 0: // it would wait without learning why
		g.remove(x)
		return refused.shareResponse()
	}
	if x.epoch != g.generation {
		x.previous = req.MemberEpoch
		x.epoch = g.generation
		x.assigned = x.target
		g.unsaved[x.id] |= currentRecord
	}
	resp := &kmsg.ShareGroupHeartbeatResponse{MemberID: new(x.id), MemberEpoch: x.epoch, HeartbeatIntervalMillis: int32(interval.Milliseconds())}
	if req.MemberEpoch != x.epoch || req.SubscribedTopicNames != nil {
		resp.Assignment = new(kmsg.ShareGroupHeartbeatResponseAssignment)
		for topic, indexes := range x.assigned.byTopic() {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions, kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: topic, Partitions: indexes})
		}
	}
	return resp
}

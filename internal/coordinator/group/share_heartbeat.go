package group

import (
	"slices"
	"strings"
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

func (f *failure) shareResponse() kmsg.Response {
	return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: f.code.Code, ErrorMessage: &f.message}
}

func checkShareHeartbeat(c Client, req *kmsg.ShareGroupHeartbeatRequest) *failure {
	longest, size := max(len(req.MemberID), len(orEmpty(req.RackID)), len(c.ID)), 0
	for _, name := range req.SubscribedTopicNames {
		longest, size = max(longest, len(name)), size+len(name)+2
	}
	switch {
	case strings.TrimSpace(req.MemberID) == "":
		return fail(kerr.InvalidRequest, "MemberId can't be empty.")
	case strings.TrimSpace(req.GroupID) == "":
		return fail(kerr.InvalidRequest, "GroupId can't be empty.")
	case req.RackID != nil && strings.TrimSpace(*req.RackID) == "":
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

// heartbeat changes nothing if it fails.
func (r shareRequests) heartbeat(c call, req *kmsg.ShareGroupHeartbeatRequest) *failure {
	if f := checkShareHeartbeat(c.client, req); f != nil {
		return f
	}
	var x *shareMember
	s, f := r.find(req.GroupID)
	if f == nil {
		x, f = s.sender(req)
	}
	switch {
	case f != nil && (s != nil || req.MemberEpoch != epochJoin):
		return f
	case req.MemberEpoch == epochLeave:
		s.remove(x)
		s.accept(c).finish(&kmsg.ShareGroupHeartbeatResponse{MemberID: new(x.id), MemberEpoch: epochLeave})
		return nil
	}
	next := x.updated(c.client, req)
	subscribes := x == nil || !slices.Equal(next.names, x.names)
	if subscribes || next.rack != x.rack || next.client != x.client {
		more := next.size()
		if x != nil {
			more -= x.size()
		}
		if s, f = r.open(c.creator, req.GroupID, next.names, more); f != nil {
			return f
		}
		s.g.memory.resize(&s.g.memory.consumers, s.g.memory.consumers+more) // many requests may share the next flush
		if x == nil {
			x, s.unsaved[next.id] = new(next), allRecords
			s.add(x)
		}
		x.client, x.rack, x.names = next.client, next.rack, next.names
		s.unsaved[x.id] |= memberRecord
	}
	deadline := r.m.now
	if subscribes {
		s.review, deadline = always, deadline.Add(initializeWait)
		s.ledger.retryNow()
	}
	s.renew(x)
	s.ledger.usedBy(c.creator)
	s.ledger.claim(x.names...)
	s.ledger.check(checkIntervals * s.timing().HeartbeatInterval)
	s.accept(c).respond = func() kmsg.Response { return s.heartbeatResponse(x, req, deadline) }
	return nil
}

// sender returns nil for a new member that may join. It accepts a member's previous epoch, because
// the response with the current one may have been lost.
func (s *shareGroup) sender(req *kmsg.ShareGroupHeartbeatRequest) (*shareMember, *failure) {
	x, epoch := s.members[req.MemberID], req.MemberEpoch
	switch most := s.m.cfg.Share.MaxSize; {
	case x == nil && epoch != epochJoin:
		return nil, unknownConsumer(s.g.name, req.MemberID)
	case x == nil && len(s.members) >= most:
		return nil, fail(kerr.GroupMaxSizeReached, "The share group already has %d members: raise group.share.max.size.", most)
	case epoch > 0 && epoch != x.epoch && epoch != x.previous:
		return nil, fail(kerr.FencedMemberEpoch, "The member's epoch is %d, not %d. It must join again.", x.epoch, epoch)
	}
	return x, nil
}

// updated returns a copy of a member, which may be nil, with a heartbeat's fields.
func (x *shareMember) updated(c Client, req *kmsg.ShareGroupHeartbeatRequest) (next shareMember) {
	if x != nil {
		next = *x
	}
	next.id, next.client = req.MemberID, c
	if req.RackID != nil {
		next.rack = *req.RackID
	}
	if req.SubscribedTopicNames != nil {
		next.names = sortedNames(req.SubscribedTopicNames)
	}
	return next
}

// heartbeatResponse moves the member to its target. Until the deadline, it returns nil while some of
// the subscribed partitions are being initialized.
func (s *shareGroup) heartbeatResponse(x *shareMember, req *kmsg.ShareGroupHeartbeatRequest, deadline time.Time) kmsg.Response {
	interval := s.timing().HeartbeatInterval
	switch pending, refused := s.ledger.progress(x.names); {
	case s.members[x.id] != x:
		return unknownConsumer(s.g.name, x.id).shareResponse()
	case pending && s.m.now.Before(deadline):
		if s.wake.pos == 0 || deadline.Before(s.wake.at) {
			s.m.timers.set(&s.wake, deadline)
		}
		return nil
	case pending:
		interval = min(interval, awaitingInterval)
	case refused != nil && len(x.target) == 0: // it would wait without learning why
		s.remove(x)
		return refused.shareResponse()
	}
	if x.epoch != s.g.generation {
		x.previous, x.epoch, x.assigned = req.MemberEpoch, s.g.generation, x.target
		s.unsaved[x.id] |= currentRecord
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

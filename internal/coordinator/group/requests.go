package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

// waiter is a request that has no response yet.
type waiter struct {
	ref     any
	version int16
}

// call is a request with its sender.
type call struct {
	waiter
	client  Client
	creator budget.Creator
	req     kmsg.Request
}

// route serves a new request, or queues it until its group's outbox is idle.
func (m *Machine) route(c call) {
	if name, changes := changedGroup(c.req); changes {
		m.serveChanges(name, c)
		return
	}
	// The request that has caused a conversion has its response already, so a description must show the new type.
	if g := m.describedGroup(c.req); g != nil && g.out.converting {
		g.out.enqueue(c)
		return
	}
	m.dispatch(c)
}

// serveChanges serves requests that can change one group's members, or queues them while its outbox
// is busy. Requests that are served together share one assignment and one flush.
func (m *Machine) serveChanges(name string, calls ...call) {
	for _, c := range calls {
		if g := m.groups[name]; g != nil && g.out.busy() {
			g.out.enqueue(c)
		} else {
			m.dispatch(c)
		}
	}
	if g := m.groups[name]; g != nil {
		g.membership.settle()
	}
}

// changedGroup names the group whose members or share state a request can change.
func changedGroup(req kmsg.Request) (name string, changes bool) {
	switch req := req.(type) {
	case *kmsg.HeartbeatRequest:
		return req.Group, true
	case *kmsg.JoinGroupRequest:
		return req.Group, true
	case *kmsg.SyncGroupRequest:
		return req.Group, true
	case *kmsg.LeaveGroupRequest:
		return req.Group, true
	case ConsumerHeartbeat:
		return req.Group, true
	case *kmsg.ShareGroupHeartbeatRequest:
		return req.GroupID, true
	case ShareOffsets:
		return req.Group, true
	case MirrorCommit:
		return req.Group, req.Share
	case *kmsg.DeleteGroupsRequest:
		if len(req.Groups) == 1 {
			return req.Groups[0], true
		}
	}
	return "", false
}

// describedGroup returns the group that a DescribeGroups or ConsumerGroupDescribe names, and otherwise nil.
func (m *Machine) describedGroup(req kmsg.Request) *group {
	var names []string
	switch req := req.(type) {
	case *kmsg.DescribeGroupsRequest:
		names = req.Groups
	case *kmsg.ConsumerGroupDescribeRequest:
		names = req.Groups
	}
	if len(names) != 1 {
		return nil
	}
	return m.groups[names[0]]
}

// dispatch passes a request to its handler. The handlers of a protocol find out the group's type, and
// refuse the types that they do not know.
func (m *Machine) dispatch(c call) {
	switch req := c.req.(type) {
	case *kmsg.JoinGroupRequest:
		classicRequests{m}.join(c, req)
	case *kmsg.SyncGroupRequest:
		classicRequests{m}.sync(c, req)
	case *kmsg.HeartbeatRequest:
		classicRequests{m}.heartbeat(c, req)
	case *kmsg.LeaveGroupRequest:
		classicRequests{m}.leave(c, req)
	case *kmsg.DescribeGroupsRequest:
		classicRequests{m}.describe(c, req)

	case ConsumerHeartbeat:
		consumerRequests{m}.heartbeat(c, req)
	case *kmsg.ConsumerGroupDescribeRequest:
		consumerRequests{m}.describe(c, req)

	case *kmsg.ShareGroupHeartbeatRequest:
		shareRequests{m}.heartbeat(c, req)
	case *kmsg.ShareGroupDescribeRequest:
		shareRequests{m}.describe(c, req)
	case ShareOffsets:
		shareRequests{m}.offsets(c, req)

	case *kmsg.OffsetCommitRequest:
		m.commit(c, req, nil)
	case TxnCommit:
		m.commit(c, req.OffsetCommitRequest, &req.Transaction)
	case MirrorCommit:
		if req.Share {
			shareRequests{m}.mirror(c, req)
		} else {
			m.commitMirrored(c.waiter, req)
		}
	case *kmsg.OffsetFetchRequest:
		m.fetchOffsets(c.waiter, req)
	case *kmsg.OffsetDeleteRequest:
		m.deleteOffsets(c.waiter, req)
	case *kmsg.ListGroupsRequest:
		m.list(c.waiter, req)
	case *kmsg.DeleteGroupsRequest:
		m.deleteGroup(c, req)
	case *SealRequest:
		m.seal(c.waiter, req.Seal)
	default:
		panic("BUG: not a request about groups: " + kmsg.NameForKey(req.Key()))
	}
}

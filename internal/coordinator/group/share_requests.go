package group

import (
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/model/share"
)

// shareRequests finds or creates the share groups that requests name, and keeps the types of groups apart.
type shareRequests struct{ m *Machine }

// serve reports false for a request that is neither for share groups nor about one.
func (r shareRequests) serve(c call) bool {
	switch req := c.req.(type) {
	case *kmsg.ShareGroupHeartbeatRequest:
		if f := r.heartbeat(c, req); f != nil {
			r.m.reply(c.waiter, f.shareResponse())
		}
	case *kmsg.ShareGroupDescribeRequest:
		r.describe(c, req)
	case ShareOffsets:
		if len(req.Partitions) == 1 && req.Partitions[0].Op == share.Redrive {
			r.redrive(c, req)
		} else {
			r.offsets(c, req)
		}
	case MirrorCommit:
		if !req.Share {
			return r.serveOther(c)
		}
		r.mirror(c, req)
	default:
		return r.m.stats.ShareGroups > 0 && r.serveOther(c)
	}
	return true
}

// serveOther handles the other groups' APIs, if the request names a share group.
func (r shareRequests) serveOther(c call) bool {
	name, _ := membersOf(c.req)
	err := kerr.GroupIDNotFound
	switch req := c.req.(type) {
	case *kmsg.JoinGroupRequest:
		err = kerr.InconsistentGroupProtocol
	case *kmsg.SyncGroupRequest, *kmsg.HeartbeatRequest:
		err = kerr.UnknownMemberID
	case *kmsg.OffsetCommitRequest:
		name = req.Group
	case TxnCommit:
		name = req.Group
	case *kmsg.OffsetDeleteRequest:
		name = req.Group
	}
	g := r.m.groups[name]
	if g == nil || g.share == nil {
		return false
	}
	switch req := c.req.(type) {
	case *kmsg.LeaveGroupRequest:
		r.m.reply(c.waiter, leaveResponse(req, func(who []kmsg.LeaveGroupRequestMember) []*kerr.Error { return r.m.leave(nil, who) }))
	case *kmsg.DeleteGroupsRequest:
		g.share.deleteGroup(c)
	case ConsumerHeartbeat:
		r.m.reply(c.waiter, fail(err, "Group %s is not a consumer group.", name).response())
	case MirrorCommit:
		r.m.reply(c.waiter, &MirrorResponse{InUse: true})
	default:
		r.m.reply(c.waiter, Refuse(c.req, err))
	}
	return true
}

func (r shareRequests) find(name string) (*shareGroup, *failure) {
	switch g := r.m.groups[name]; {
	case name == "" || len(name) > maxName || !utf8.ValidString(name):
		return nil, fail(kerr.InvalidGroupID, "The id of a share group must be valid UTF-8 of 1 to %d bytes.", maxName)
	case g == nil:
		return nil, fail(kerr.GroupIDNotFound, "Share group %s not found.", name)
	case g.share == nil:
		return nil, fail(kerr.GroupIDNotFound, "Group %s is not a share group.", name)
	case g.state == dead:
		return nil, errDeleting
	default:
		return g.share, nil
	}
}

var errDeleting = fail(kerr.CoordinatorNotAvailable, "The group is being deleted.")

// open finds or creates a group, if it has room for some topics and for more bytes of its members.
func (r shareRequests) open(by budget.Creator, name string, topics []string, more int64) (*shareGroup, *failure) {
	s, f := r.find(name)
	known := &ledger{m: r.m}
	switch {
	case f == nil && s.deleting():
		return nil, errDeleting
	case f == nil:
		known = s.ledger
	case f.code != kerr.GroupIDNotFound || r.m.groups[name] != nil:
		return nil, f
	default:
		more += consumersBytes
	}
	if f := known.admit(by, name, topics, more); f != nil {
		return nil, f
	}
	if s == nil {
		s = newShareGroup(r.m, r.m.open(name))
	}
	s.ledger.usedBy(by)
	return s, nil
}

func (r shareRequests) describe(c call, req *kmsg.ShareGroupDescribeRequest) {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	for _, name := range req.GroupIDs {
		one := kmsg.NewShareGroupDescribeResponseGroup()
		one.GroupID = name
		s, f := r.find(name)
		switch {
		case f == nil:
			one.GroupState, one.GroupEpoch, one.AssignmentEpoch, one.Assignor = s.g.state.String(), s.g.generation, s.g.generation, "simple"
		case f.code == kerr.GroupIDNotFound && r.m.groups[name] == nil:
			one.ErrorCode, one.ErrorMessage = f.code.Code, new(fmt.Sprintf("Group %s not found.", name))
		default:
			one.ErrorCode, one.ErrorMessage = f.code.Code, &f.message
		}
		for _, x := range s.sorted() {
			one.Members = append(one.Members, x.describe(r.m.topics))
		}
		resp.Groups = append(resp.Groups, one)
	}
	r.m.reply(c.waiter, resp)
}

func (x *shareMember) describe(topics *Topics) (y kmsg.ShareGroupDescribeResponseGroupMember) {
	y.MemberID, y.RackID, y.MemberEpoch = x.id, orNull(x.rack), x.epoch
	y.ClientID, y.ClientHost, y.SubscribedTopicNames = x.client.ID, x.client.Host, x.names
	for _, t := range topics.describe(x.assigned).TopicPartitions {
		y.Assignment.TopicPartitions = append(y.Assignment.TopicPartitions, kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition(t))
	}
	return y
}

package group

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicRequests passes the requests of the classic protocol to the group that they name. A consumer
// group serves them too (consumer_classic.go).
type classicRequests struct{ m *Machine }

func (r classicRequests) join(c call, req *kmsg.JoinGroupRequest) {
	j := newJoinRequest(c, req)
	var err *kerr.Error
	switch g := r.m.membershipOf(req.Group).(type) {
	case nil:
		err = r.joinNewGroup(j)
	case *classicGroup:
		err = g.join(j)
	case *consumerGroup:
		err = g.classicJoin(j)
	default:
		err = kerr.InconsistentGroupProtocol
	}
	if err != nil {
		r.m.reply(c.waiter, joinError(err, req.MemberID))
	}
}

// joinNewGroup creates a classic group for its first member. If it returns an error, the caller responds with that.
func (r classicRequests) joinNewGroup(j *joinRequest) *kerr.Error {
	if err := j.admit(r.m, j.size); err != nil {
		return err
	}
	if err := j.check(&r.m.cfg); err != nil {
		return err
	}
	if j.memberID != "" {
		return kerr.UnknownMemberID
	}
	g := r.m.open(j.group)
	defer g.closeIfUnused()
	return g.asClassic().acceptJoin(j)
}

func (r classicRequests) sync(c call, req *kmsg.SyncGroupRequest) {
	var err *kerr.Error
	switch g := r.m.membershipOf(req.Group).(type) {
	case nil:
		err = cmp.Or(checkSyncRequest(req), kerr.UnknownMemberID)
	case *classicGroup:
		err = g.sync(c, req)
	case *consumerGroup:
		err = g.classicSync(c, req)
	default:
		err = kerr.UnknownMemberID
	}
	if err != nil {
		r.m.reply(c.waiter, syncError(err))
	}
}

func (r classicRequests) heartbeat(c call, req *kmsg.HeartbeatRequest) {
	if req.Group == "" {
		r.respondToHeartbeat(c.waiter, kerr.InvalidGroupID)
		return
	}
	switch g := r.m.membershipOf(req.Group).(type) {
	case *classicGroup:
		r.respondToHeartbeat(c.waiter, g.heartbeat(req))
	case *consumerGroup:
		g.classicHeartbeat(c, req)
	default:
		r.respondToHeartbeat(c.waiter, kerr.UnknownMemberID)
	}
}

func (r classicRequests) leave(c call, req *kmsg.LeaveGroupRequest) {
	if req.Group == "" {
		r.m.reply(c.waiter, Refuse(req, kerr.InvalidGroupID))
		return
	}
	switch g := r.m.membershipOf(req.Group).(type) {
	case *classicGroup:
		r.m.reply(c.waiter, g.leave(req))
	case *consumerGroup:
		g.classicLeave(c, req)
	default:
		r.m.reply(c.waiter, leaveResponse(req, func(kmsg.LeaveGroupRequestMember) *kerr.Error { return kerr.UnknownMemberID }))
	}
}

// describe serves DescribeGroups. A missing group, or one of another type, is Dead. From version 6
// on, it also has the error GROUP_ID_NOT_FOUND (KIP-1043).
func (r classicRequests) describe(c call, req *kmsg.DescribeGroupsRequest) {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	for _, name := range req.Groups {
		described := kmsg.NewDescribeGroupsResponseGroup()
		described.Group = name
		described.State = dead.String()
		var problem string
		switch g := r.m.membershipOf(name).(type) {
		case *classicGroup:
			g.describe(&described)
		case nil:
			problem = fmt.Sprintf("Group %s not found.", name)
		default:
			problem = fmt.Sprintf("Group %s is not a classic group.", name)
		}
		if problem != "" && c.version >= 6 {
			described.ErrorCode = kerr.GroupIDNotFound.Code
			described.ErrorMessage = &problem
		}
		resp.Groups = append(resp.Groups, described)
	}
	r.m.reply(c.waiter, resp)
}

// describe fills in the group's part of a DescribeGroups response. Only a stable group shows its protocol and metadata.
func (g *classicGroup) describe(described *kmsg.DescribeGroupsResponseGroup) {
	described.State = g.state.String()
	described.ProtocolType = g.protocolType
	if g.state == stable {
		described.Protocol = *g.protocol
	}
	for _, x := range g.order {
		metadata := []byte{}
		if g.state == stable {
			metadata = x.metadata(*g.protocol)
		}
		described.Members = append(described.Members, kmsg.DescribeGroupsResponseGroupMember{
			MemberID:         x.id,
			InstanceID:       x.instance,
			ClientID:         x.client.ID,
			ClientHost:       x.client.Host,
			ProtocolMetadata: metadata,
			MemberAssignment: x.assignmentOrEmpty(),
		})
	}
}

// asClassic returns the membership of a group that is known to be classic. Every group is one when
// it is opened, and while the log is read.
func (g *group) asClassic() *classicGroup { return g.membership.(*classicGroup) }

package group

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

// SyncGroup
//
//	3    static members (KIP-345)
//	5    names the protocol that the client expects

// syncError returns a SyncGroup response without an assignment.
func syncError(err *kerr.Error) *kmsg.SyncGroupResponse {
	return &kmsg.SyncGroupResponse{ErrorCode: err.Code}
}

// checkSyncRequest validates what does not depend on the group.
func checkSyncRequest(req *kmsg.SyncGroupRequest) *kerr.Error {
	switch {
	case req.Group == "":
		return kerr.InvalidGroupID
	case req.Version >= 5 && (req.ProtocolType == nil || req.Protocol == nil):
		return kerr.InconsistentGroupProtocol
	}
	return nil
}

// sync serves a SyncGroup. A stable group responds at once. A completing group parks it until the
// leader's assignment is stored. If sync returns an error, the caller responds with that.
func (g *classicGroup) sync(c call, req *kmsg.SyncGroupRequest) *kerr.Error {
	x, err := g.checkSync(req)
	if err != nil {
		return err
	}
	g.markSynced(x)
	if g.state == stable {
		g.renewSession(x)
		g.m.reply(c.waiter, g.syncResponse(x))
		return nil
	}
	g.parkSync(x, c.waiter)
	if x == g.leader && !g.storingAssignment {
		g.storeAssignment(c.creator, req)
	}
	return nil
}

// checkSync returns the sender of a SyncGroup, if it is a member of the present generation and no join phase is running.
func (g *classicGroup) checkSync(req *kmsg.SyncGroupRequest) (*classicMember, *kerr.Error) {
	if err := checkSyncRequest(req); err != nil {
		return nil, err
	}
	x, err := g.findInGeneration(req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return nil, err
	}
	otherType := req.ProtocolType != nil && *req.ProtocolType != g.protocolType
	otherProtocol := req.Protocol != nil && g.protocol != nil && *req.Protocol != *g.protocol
	switch {
	case otherType || otherProtocol:
		return nil, kerr.InconsistentGroupProtocol
	case g.state == preparing:
		return nil, kerr.RebalanceInProgress
	}
	return x, nil
}

// syncResponse returns a member's assignment in a stable group.
func (g *classicGroup) syncResponse(x *classicMember) *kmsg.SyncGroupResponse {
	return &kmsg.SyncGroupResponse{ProtocolType: orNull(g.protocolType), Protocol: g.protocol, MemberAssignment: x.assignmentOrEmpty()}
}

// storeAssignment writes the leader's assignment, and then makes the group stable. Members that it leaves
// out get an empty one. If the budget or the log refuses it, the group rebalances.
func (g *classicGroup) storeAssignment(by budget.Creator, req *kmsg.SyncGroupRequest) {
	assignments := make(map[string][]byte, len(req.GroupAssignment))
	for _, a := range req.GroupAssignment {
		if g.members[a.MemberID] != nil {
			assignments[a.MemberID] = bytes.Clone(a.MemberAssignment)
		}
	}
	growth := 0
	for _, x := range g.order {
		growth += len(assignments[x.id]) - len(x.assignment)
	}
	if g.m.admitMembers(by, g.name, int64(growth)) != nil {
		g.dropAssignments(kerr.GroupMaxSizeReached)
		g.startJoinPhase()
		return
	}
	generation := g.generation
	g.storingAssignment = true
	g.writeGeneration(func(x *classicMember) []byte { return assignments[x.id] }, func(err error) {
		switch {
		case g.state != completing || g.generation != generation:
			// Another rebalance has begun, and has responded to the SyncGroups.
		case err != nil:
			g.dropAssignments(metadataRefusal(err))
			g.startJoinPhase()
		default:
			g.becomeStable(assignments)
		}
	})
}

// becomeStable ends a rebalance. It gives each member its stored assignment, and responds to the parked SyncGroups.
func (g *classicGroup) becomeStable(assignments map[string][]byte) {
	g.enterNow(stable)
	g.reportRebalance()
	for _, x := range g.order {
		x.assignment = assignments[x.id]
		g.countMember(x)
		g.respondToSyncs(x, g.syncResponse(x))
	}
}

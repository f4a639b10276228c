package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// A replica that was removed from its group may never hear of it: raft stops
// talking to it. Its node asks the group's present leader, and removes the data
// only when that one says so.

// Confirmation is what a group's leader says of its members.
type Confirmation struct {
	Term              uint64 // in which it led from before the question until now
	Index             uint64 // up to which the log is committed, the members among it
	Epoch, Generation int64  // the newest target that the group has reached
	Members           []uint64
}

// Has says whether a replica is a member.
func (c Confirmation) Has(replica uint64) bool { return slices.Contains(c.Members, replica) }

// AskMembers asks a node, which holds the replica that leads, for its group's
// members, on behalf of a replica here that may have been removed. An answer
// without that replica is a committed configuration of a leader that led
// throughout. An error means that nothing is known.
func (h *Host) AskMembers(ctx context.Context, node int32, leader, replica uint64) (Confirmation, error) {
	req := replicaPair{leader: leader, follower: replica}
	if node == h.cfg.NodeID { // the leader is here
		return h.handleMembers(node, req)
	}
	return membersCall.Do(ctx, h.net, node, req)
}

// handleMembers has a leader on this host confirm the members of its group.
func (h *Host) handleMembers(_ int32, req replicaPair) (Confirmation, error) {
	g, ok := h.Group(req.leader)
	if !ok {
		return Confirmation{}, fmt.Errorf("members: replica %d is not here", req.leader)
	}
	c, err := g.confirm(req.follower)
	if err != nil {
		return Confirmation{}, fmt.Errorf("members: %w", err)
	}
	return c, nil
}

// confirm reads the configuration, and commits an entry behind it in the same
// term: so the configuration is committed, and nobody else led meanwhile.
func (g *Group) confirm(replica uint64) (c Confirmation, err error) {
	if g.cfg.Membership == nil {
		return c, errors.New("the group's membership never changes")
	}
	c.Term = g.raft.CurrentTerm()
	if g.raft.State() != raft.Leader {
		return c, raft.ErrNotLeader
	}
	future := g.raft.GetConfiguration()
	if err := future.Error(); err != nil {
		return c, err
	}
	for _, s := range future.Configuration().Servers {
		c.Members = append(c.Members, replicaOf(s.ID))
	}
	if !c.Has(replica) {
		if err := g.await(g.raft.Barrier(stepTimeout)); err != nil {
			return c, err
		}
		if g.raft.State() != raft.Leader || g.raft.CurrentTerm() != c.Term {
			return c, raft.ErrLeadershipLost
		}
	}
	c.Index = g.commitIndex()
	c.Epoch, c.Generation = g.cfg.Membership.Reached()
	return c, nil
}

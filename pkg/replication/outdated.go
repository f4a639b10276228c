package replication

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A follower that was down during a move has an outdated configuration, and only a leader can
// correct it. If the leader is lost first, the new replica needs that follower's report and vote,
// although the follower does not know it as a voter. Raft allows such a vote (Raft thesis, section
// 4.1), but hashicorp/raft refuses it, so that removed replicas can't disturb a group.
//
// The log tells the two apart: only a longer one can have a newer configuration.

// vouch makes raft treat a candidate with a longer log as a voter. Raft uses the header's id only
// to check membership. It records the vote under the header's address.
func (g *Group) vouch(candidate *raft.RPCHeader, end position) {
	voters, _ := g.members()
	if len(voters) == 0 || slices.Contains(voters, replicaOf(raft.ServerID(candidate.ID))) {
		return
	}
	if term, index := g.logEnd(); end.compare(position{index, term}) > 0 {
		candidate.ID = []byte(serverID(voters[0]))
	}
}

// audience returns the nodes of the replicas that get an orphan's report: the members that it knows,
// and other orphans with a longer log.
func (f *failover) audience(g *Group, own report, now time.Time) map[uint64]int32 {
	nodes := make(map[uint64]int32)
	for id := range both(g.members()) {
		if node, ok := f.host.cfg.Resolver.NodeOf(id); ok && id != g.replica {
			nodes[id] = node
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, r := range f.reports[g.replica] {
		if r.counts(0, now) && r.compare(own) > 0 {
			nodes[id] = r.node // the resolver may be as outdated as the configuration
		}
	}
	return nodes
}

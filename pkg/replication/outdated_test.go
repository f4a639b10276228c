package replication

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// beforeMove is the resolver of a node that has not heard of replica 40.
type beforeMove struct{ *hosts }

func (b beforeMove) NodeOf(replica uint64) (int32, bool) {
	if replica == 40 {
		return 0, false
	}
	return b.hosts.NodeOf(replica)
}

// missMove replaces a follower by replica 40 while the other follower is down. It returns the
// nodes of the leader and of that follower, which is up again without its replica being open.
// With learner, the follower has seen replica 40 being added.
func missMove(t *testing.T, learner bool) (h *hosts, leader, outdated int32) {
	t.Helper()
	h = startHosts(t, StoreWAL, 4)
	for id := int32(1); id <= 3; id++ {
		h.open(id, 1, 2, 3)
	}
	h.open(4)
	h.propose("0")
	leader = h.leader()
	outdated, replaced := leader%3+1, (leader+1)%3+1
	if learner {
		eventually(t, "a learner", func() bool {
			return h.group[h.leader()].raft.AddNonvoter(serverID(40), serverAddr(40), 0, 0).Error() == nil
		})
	}
	eventually(t, "a follower that is up to date", func() bool { return h.group[outdated].LastIndex() == h.group[h.leader()].LastIndex() })
	h.stop(outdated)
	for _, g := range h.group {
		g.SetTarget(Target{Epoch: 1, Generation: 2, Replicas: []uint64{uint64(leader) * 10, uint64(outdated) * 10, 40}})
	}
	eventually(t, "the new membership", func() bool { _, generation := h.lists[4].Reached(); return generation == 2 })
	h.stop(replaced)
	h.propose("1")
	h.wantAll([]string{"0", "1"})
	h.resolver = beforeMove{h}
	h.start(outdated)
	return h, leader, outdated
}

// TestElectionAfterMissedMove: a follower that has missed a move and the new replica are a majority.
func TestElectionAfterMissedMove(t *testing.T) {
	t.Parallel()
	for name, learner := range map[string]bool{"unknown candidate": false, "candidate known as a learner": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, leader, outdated := missMove(t, learner)
			h.stop(leader)
			h.open(outdated)
			h.propose("2")
			h.wantAll([]string{"0", "1", "2"})
		})
	}
}

// TestVotesForUnknownCandidates: only a longer log can have a newer configuration. Other
// candidates were removed, and must not raise the term.
func TestVotesForUnknownCandidates(t *testing.T) {
	t.Parallel()
	h, leader, outdated := missMove(t, false)
	h.stop(leader)
	if err := h.group[4].Close(); err != nil {
		t.Fatal(err)
	}
	h.open(outdated)
	g := h.group[outdated]
	if voters, _ := g.Members(); slices.Contains(voters, 40) {
		t.Fatalf("the follower knows the voters %v", voters)
	}
	candidate, err := h.up[4].net.Group(40)
	if err != nil {
		t.Fatal(err)
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(40)), Addr: []byte(serverAddr(40))}
	logTerm, last := g.logEnd()
	term := g.raft.CurrentTerm() + 10
	for _, index := range []uint64{last - 1, last, last + 1} {
		var pre raft.RequestPreVoteResponse
		var vote raft.RequestVoteResponse
		eventually(t, "responses", func() bool {
			return candidate.RequestPreVote(serverID(g.replica), "", &raft.RequestPreVoteRequest{RPCHeader: header, Term: term, LastLogTerm: logTerm, LastLogIndex: index}, &pre) == nil &&
				candidate.RequestVote(serverID(g.replica), "", &raft.RequestVoteRequest{RPCHeader: header, Term: term, LastLogTerm: logTerm, LastLogIndex: index}, &vote) == nil
		})
		if longer := index > last; pre.Granted != longer || vote.Granted != longer || (g.raft.CurrentTerm() == term) != longer {
			t.Errorf("a log up to %d against %d: pre-vote %t, vote %t, term %d of %d", index, last, pre.Granted, vote.Granted, g.raft.CurrentTerm(), term)
		}
	}
	header.ID, header.Addr = []byte(serverID(41)), []byte(serverAddr(41))
	second, err := h.up[4].net.Group(41)
	if err != nil {
		t.Fatal(err)
	}
	var vote raft.RequestVoteResponse
	err = second.RequestVote(serverID(g.replica), "", &raft.RequestVoteRequest{RPCHeader: header, Term: term, LastLogTerm: logTerm, LastLogIndex: last + 1}, &vote)
	if err != nil || vote.Granted {
		t.Errorf("a second candidate in the same term: vote %t, %v", vote.Granted, err)
	}
}

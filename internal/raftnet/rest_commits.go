package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// batchCommits has a follower that gets small entries one by one apply them several at a time, as a
// resting one does. Producers wait for its fsync, and not for its state machine. It repeats the last commit
// index until restEntries more are committed or a rest's time has passed. A lower index is always safe to send.
func (p *pipeline) batchCommits(args *raft.AppendEntriesRequest) {
	s, r := &p.t.rests, &p.rest
	now := time.Now()
	due := args.LeaderCommitIndex >= r.told+restEntries || now.Sub(r.toldAt) >= s.longest
	if !due && oneSmallCommand(args.Entries) && s.mayRest() {
		args.LeaderCommitIndex = min(args.LeaderCommitIndex, r.told)
		return
	}
	r.told = args.LeaderCommitIndex
	r.toldAt = now
}

// oneSmallCommand is false for an entry without data, with which a leader may force replication.
func oneSmallCommand(entries []*raft.Log) bool {
	if len(entries) != 1 || entries[0].Type != raft.LogCommand {
		return false
	}
	size := len(entries[0].Data)
	return size > 0 && size <= smallEntry
}

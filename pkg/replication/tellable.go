package replication

import "github.com/hashicorp/raft"

// tellable is how much of a commit index a leader may tell its followers. They apply no command of
// its term before it has, so a reader that comes from a follower is never ahead of the leader.
func (g *Group) tellable(commit uint64) uint64 {
	// Raft keeps some of its own entries from the state machine, so applied alone could trail for ever.
	if command, applied := g.command.Load(), g.applied.Load(); command > applied {
		commit = min(commit, applied)
	}
	return g.ahead.durableOf(commit)
}

// noteCommands records the newest command for tellable. It must see entries before they can be committed.
func (g *Group) noteCommands(entries []*raft.Log) {
	for _, l := range entries {
		if l.Type == raft.LogCommand {
			g.command.Store(l.Index)
		} else if l.Type == raft.LogNoop { // a term begins, and may have overwritten that command
			g.command.Store(0)
		}
	}
}

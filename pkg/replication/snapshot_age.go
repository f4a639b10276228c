package replication

import "slices"

// A group that is written slowly has a few entries in every file of the write-ahead log. Once its followers
// have them, a snapshot releases them, which costs less than copying them forward again and again.

// leastOutlived is how many such entries are worth a snapshot.
const leastOutlived = 64

// outlived returns the last applied entry that is over so many bytes back in the write-ahead log. It returns 0 if
// there are few such entries, or if a follower is known to need them. One that is down and lacks many of them does
// not count: it catches up from segments, as it does in the busy groups.
func (g *Group) outlived(bytes int64) uint64 {
	shared, ok := g.store.(sharedStore)
	if !ok {
		return 0
	}
	index := min(shared.LastBehind(bytes), g.applied.Load())
	if first, err := shared.FirstIndex(); err != nil || index < first+leastOutlived {
		return 0
	}
	if g.Status().Leading {
		for _, id := range slices.Concat(g.members()) {
			match, _, _ := g.trans.Progress(id)
			needs := id != g.replica && match <= index && match < g.raft.LastIndex()
			if needs && (index < match+leastOutlived || g.host.reachable([]uint64{id}, g.replica) > 0) {
				return 0
			}
		}
	}
	return index
}

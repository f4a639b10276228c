package replication

import "slices"

// A group that is written slowly has a few entries in every file of the write-ahead log. Once its followers
// have them, a snapshot releases them, which costs less than copying them forward again and again.

// leastOutlived is how many such entries are worth a snapshot.
const leastOutlived = 64

// outlived returns the last applied entry that is over so many bytes back in the write-ahead log. It returns 0 if
// there are few such entries, or if a follower is known to need them.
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
			if match, _, _ := g.trans.Progress(id); id != g.replica && match <= index && match < g.raft.LastIndex() {
				return 0
			}
		}
	}
	return index
}

package health

import "github.com/raftsman/raftsman/internal/cluster"

// A remedy lists its harmless steps first, and says what each of the others destroys or loses.

const recoverRemedy = ", continue from a surviving replica, which loses the records that it has missed: raftsman partition recover"

// SpaceRemedy says what to do about a disk that is nearly full.
func SpaceRemedy(v *cluster.View) string {
	const grow = "grow the disk, free space outside the data directory, or add a node; "
	for _, t := range v.Topics.All() {
		if v.IsTiered(t) {
			return "check that uploads to tiered storage work, since tiered topics then free space by themselves; otherwise " + grow +
				"a shorter retention destroys a topic's oldest records, and on a tiered topic all history in the store before it frees any disk space"
		}
	}
	return grow + "a shorter retention also frees space, but destroys a topic's oldest records"
}

package replica

import (
	"maps"

	"github.com/raftsman/raftsman/internal/cluster"
)

// forgetDeleted drops the notes about replicas that are no longer on disk, and the last problem of
// each deleted raft group of which nothing is left here. Only Reconcile calls it.
func (r *Manager) forgetDeleted(v *cluster.View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, notes := range []map[uint64]bool{r.forgotten, r.copies.searched} {
		maps.DeleteFunc(notes, func(replica uint64, _ bool) bool { _, stored := r.onDisk[replica]; return !stored })
	}
	obsolete := make(map[cluster.RaftGroupRef]bool)
	for ref, g := range r.groups {
		if len(g.open)+len(g.tombstones) == 0 && !g.busy && !g.opening && v.IsDeleted(g.id) {
			obsolete[ref] = true
		}
	}
	if len(obsolete) == 0 {
		return
	}
	for _, f := range r.onDisk {
		delete(obsolete, f.ref()) // its deletion has failed, and is retried after a pause
	}
	for ref := range obsolete {
		delete(r.groups, ref)
	}
}

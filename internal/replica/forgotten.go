package replica

import (
	"github.com/raftsman/raftsman/internal/cluster"
)

// recreateForgotten adds a step for each former replica that a rollback has erased from this disk. It may
// still be a voter, and rolled-back replicas on other nodes wait for all voters. It is created empty,
// recovers like any rolled-back replica, and is removed when its leader confirms that.
func (r *Manager) recreateForgotten(v *cluster.View, g cluster.RaftGroup, add addStep) {
	for _, former := range g.Former {
		if !r.isHere(former) || g.Has(former.ID) || !r.isForgotten(g, former.ID) {
			continue
		}
		add(g.ID, func() error {
			if err := r.store(fileOf(g.ID, former.ID)); err != nil {
				return err
			}
			return r.openUnassigned(v, g.ID, former.ID)
		})
	}
}

// isForgotten reports whether the disk was rolled back and has no trace of a replica.
func (r *Manager) isForgotten(g cluster.RaftGroup, replica uint64) bool {
	if rollback, _ := r.host.Rollback(); rollback == 0 {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	_, stored := r.onDisk[replica]
	return !stored && !g.IsGivenUp(replica) && !r.quarantined[replica] && !r.wasRemovedLocked(g.ID, replica)
}

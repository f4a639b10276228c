package replica

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
)

// begunAnew refuses to bootstrap a replica of a partition that this node has data
// of already, under another replica id: an assignment was lost and made anew, or
// edited by hand. A replica that was moved away and comes back does not
// bootstrap, and is not refused; nor does data count that the assignment gives up.
func (r *Manager) begunAnew(id peers.PartitionID, replica uint64, a cluster.Assignment) error {
	if !slices.Contains(ReplicaIDs(a.Bootstrap()), replica) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.onDisk[replica]; known {
		return nil // it was begun before
	}
	for other, its := range r.onDisk {
		if its.id() == id && !a.IsGivenUp(other) {
			return fmt.Errorf("replica %d would re-create partition %d of topic id %s, and this node has replica %d of it, with data: nothing was changed; restore the assignment: raftsman cluster restore-metadata",
				replica, id.Index, id.TopicID, other)
		}
	}
	return nil
}

// sayOnce says whether a failure of a partition is another one than before.
func (r *Manager) sayOnce(id peers.PartitionID, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		delete(r.told, id)
		return false
	}
	if r.told[id] == err.Error() {
		return false
	}
	if r.told == nil {
		r.told = make(map[peers.PartitionID]string)
	}
	r.told[id] = err.Error()
	return true
}

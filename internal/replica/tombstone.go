package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A removed replica must never be opened again under its id. It would have forgotten its votes and
// acknowledgements, and a peer that still counts it as a voter could win an election with its vote.
// A placement can name it again, if a move was cancelled too late or a key was restored by hand. So
// a node writes a tombstone before it removes a replica, and reports such a placement to the
// controller, which assigns a new id.

// tombstoneSuffix ends the name of a replica's tombstone, which is beside its directory.
const tombstoneSuffix = ".freed"

type tombstoneFile struct {
	replicaFile
	At time.Time `json:"at"`
}

func (r *Manager) tombstoneName(replica uint64) string {
	return r.ReplicaDir(replica) + tombstoneSuffix
}

// readTombstone loads a directory entry if it is a tombstone, and reports whether it is one.
func (r *Manager) readTombstone(name string) (bool, error) {
	number, ok := strings.CutSuffix(name, tombstoneSuffix)
	replica, err := strconv.ParseUint(number, 10, 64)
	if !ok || err != nil {
		return false, nil
	}
	f, err := r.readReplicaFile(vfs.Join(r.dir, name))
	if err == nil {
		r.noteTombstone(f.raftGroup(), replica)
	}
	return true, err
}

func (r *Manager) noteTombstone(id cluster.RaftGroupID, replica uint64) {
	r.update(id, func(g *groupState) { g.tombstones = append(g.tombstones, replica) })
}

// removeReplaced deletes a replica. Its tombstone comes first: otherwise a crash could leave a
// replica that opens without its votes.
func (r *Manager) removeReplaced(id cluster.RaftGroupID, replica uint64, reason string, facts ...any) error {
	if err := r.writeTombstone(id, replica); err != nil {
		return fmt.Errorf("write the tombstone of replica %d: %w", replica, err)
	}
	return r.deleteReplica(id, replica, reason, facts...)
}

// writeTombstone returns once the tombstone is durable.
func (r *Manager) writeTombstone(id cluster.RaftGroupID, replica uint64) error {
	buf, err := json.Marshal(tombstoneFile{fileOf(id, replica), r.now().UTC()})
	if err != nil {
		return err
	}
	if err := vfs.WriteSealed(r.Fs, r.tombstoneName(replica), buf); err != nil {
		return err
	}
	r.noteTombstone(id, replica)
	return nil
}

// wasRemovedLocked reports whether a tombstone forbids opening a replica. Replica ids only grow, so
// a tombstone also covers the lower ids of its raft group that are not on disk.
func (r *Manager) wasRemovedLocked(id cluster.RaftGroupID, replica uint64) bool {
	_, here := r.onDisk[replica]
	return slices.ContainsFunc(r.groups[id.Ref()].tombstones, func(removed uint64) bool { return removed == replica || removed > replica && !here })
}

// pruneTombstones deletes the tombstones that a raft group's newest one covers.
func (r *Manager) pruneTombstones(id cluster.RaftGroupID) error {
	r.mu.Lock()
	all := slices.Compact(slices.Sorted(slices.Values(r.groups[id.Ref()].tombstones)))
	r.mu.Unlock()
	return r.dropTombstones(id, all[:max(len(all)-1, 0)])
}

// dropDeletedTombstones deletes the tombstones of deleted raft groups, which no placement can name.
func (r *Manager) dropDeletedTombstones(v *cluster.View) (err error) {
	obsolete := make(map[cluster.RaftGroupID][]uint64)
	r.mu.Lock()
	for _, g := range r.groups {
		if len(g.tombstones) > 0 && v.IsDeleted(g.id) {
			obsolete[g.id] = slices.Clone(g.tombstones)
		}
	}
	r.mu.Unlock()
	for id, replicas := range obsolete {
		err = errors.Join(err, r.dropTombstones(id, replicas))
	}
	return err
}

// dropTombstones deletes tombstones, except those of replicas that are still on disk.
func (r *Manager) dropTombstones(id cluster.RaftGroupID, replicas []uint64) error {
	for _, replica := range replicas {
		if _, here := r.stored(replica); here {
			continue
		}
		if err := r.Fs.RemoveAll(r.tombstoneName(replica)); err != nil {
			return fmt.Errorf("remove the tombstone of replica %d: %w", replica, err)
		}
		r.update(id, func(g *groupState) {
			g.tombstones = slices.DeleteFunc(g.tombstones, func(other uint64) bool { return other == replica })
		})
	}
	return nil
}

// halfRemoved returns the replicas whose removal was interrupted by a crash or an error.
func (r *Manager) halfRemoved() []replicaFile {
	return r.storedWhere(func(f replicaFile) bool { return r.wasRemovedLocked(f.raftGroup(), f.Replica) })
}

func (r *Manager) finishRemoval(id cluster.RaftGroupID, replica uint64) error {
	if err := r.deleteReplica(id, replica, "its removal had been interrupted"); err != nil {
		return err
	}
	return r.pruneTombstones(id)
}

// removedButAssigned returns the sorted replicas that are placed on this node and were removed from it.
func (r *Manager) removedButAssigned(v *cluster.View) (all []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, state := range r.groups {
		if len(state.tombstones) == 0 {
			continue
		}
		g, _ := v.RaftGroup(state.id)
		for _, rep := range g.Replicas {
			if rep.Node == r.self && rep.Incarnation == r.incarnation && r.wasRemovedLocked(g.ID, rep.ID) {
				all = append(all, rep.ID)
			}
		}
	}
	slices.Sort(all)
	return all
}

// warnOfRemoved logs once that a placement names a removed replica.
func (r *Manager) warnOfRemoved(id cluster.RaftGroupID, replica uint64) {
	problem, isNew := fmt.Sprint("removed ", replica), false
	r.update(id, func(g *groupState) { g.logged, isNew = problem, g.logged != problem })
	if isNew {
		r.log.Error("an assignment names a replica that was removed from this node; the controller will replace it", id.LogAttrs("replica", replica)...)
	}
}

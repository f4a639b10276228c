package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// replicaFile is the replica.json in a replica's directory. It names the raft group, so that a node
// can recognize data of a topic that was deleted while the node was down.
type replicaFile struct {
	Topic   string `json:"topic"`
	TopicID string `json:"topic_id"`
	Index   int32  `json:"partition"`
	Replica uint64 `json:"replica"`
	// Heir is the new id that recoverFromSurvivor is giving to this data, or 0.
	Heir uint64 `json:"heir,omitempty"`
}

func fileOf(id cluster.RaftGroupID, replica uint64) replicaFile {
	topic, topicID, index := id.Encode()
	return replicaFile{Topic: topic, TopicID: topicID, Index: index, Replica: replica}
}

func (f replicaFile) raftGroup() cluster.RaftGroupID {
	return cluster.DecodeRaftGroupID(f.Topic, f.TopicID, f.Index)
}

func (f replicaFile) ref() cluster.RaftGroupRef {
	return cluster.RaftGroupRef{TombstoneID: f.TopicID, Number: f.Index}
}

func (f replicaFile) evidence() cluster.ReplicaEvidence {
	return cluster.ReplicaEvidence{Topic: f.Topic, TopicID: f.TopicID, Partition: f.Index, Replica: f.Replica}
}

const (
	replicaFileName = "replica.json"
	// removedSuffix marks the directory of a replica that is being removed.
	removedSuffix = ".removed"
)

// store is writeReplicaFile, and notes that the replica is on disk.
func (r *Manager) store(f replicaFile) error {
	if err := r.writeReplicaFile(f); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onDisk[f.Replica] = f
	return nil
}

// writeReplicaFile creates a replica's directory and its replica.json, unless they exist.
func (r *Manager) writeReplicaFile(f replicaFile) error {
	dir := r.ReplicaDir(f.Replica)
	if err := r.Fs.MkdirAll(dir); err != nil {
		return err
	}
	if _, err := r.Fs.Stat(vfs.Join(dir, replicaFileName)); err == nil {
		return nil
	}
	return r.putReplicaFile(f)
}

// putReplicaFile durably creates or replaces a replica.json.
func (r *Manager) putReplicaFile(f replicaFile) error {
	name := vfs.Join(r.ReplicaDir(f.Replica), replicaFileName)
	buf, err := json.Marshal(f)
	if err != nil {
		return err
	}
	if err := vfs.WriteSealed(r.Fs, name, buf); err != nil {
		return err
	}
	return r.Fs.SyncDir(r.dir)
}

// scan finds the replicas that are on disk.
func (r *Manager) scan() error {
	if err := r.Fs.MkdirAll(r.dir); err != nil {
		return err
	}
	// A process may have been killed between making a directory and syncing its name.
	if err := r.Fs.SyncDir(r.dir); err != nil {
		return err
	}
	names, err := r.Fs.List(r.dir)
	if err != nil {
		return fmt.Errorf("list replicas: %w", err)
	}
	for _, name := range names {
		if r.readQuarantineMarker(name) {
			continue
		}
		if is, err := r.readTombstone(name); err != nil {
			return err
		} else if is {
			continue
		}
		number, removed := strings.CutSuffix(name, removedSuffix)
		replica, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			continue // not ours
		}
		if removed {
			if err := r.Fs.RemoveAll(vfs.Join(r.dir, name)); err != nil {
				return fmt.Errorf("remove what is left of replica %s: %w", number, err)
			}
			continue
		}
		f, err := r.readReplicaFile(vfs.Join(r.dir, name, replicaFileName))
		if errors.Is(err, fs.ErrNotExist) {
			continue // it was made, and nothing was stored in it yet
		}
		if damage := (*vfs.DamageError)(nil); errors.As(err, &damage) {
			f, err = r.rewriteReplicaFile(replica, damage)
		}
		if err != nil {
			return err
		}
		// The directory's name counts: the file in it may still have a former one.
		f.Replica = replica
		r.onDisk[replica] = f
	}
	return nil
}

// rewriteReplicaFile replaces a corrupt replica.json, if a placement names the replica.
func (r *Manager) rewriteReplicaFile(replica uint64, damage error) (replicaFile, error) {
	for g := range r.view().RaftGroups() {
		for _, rep := range slices.Concat(g.Replicas, g.Former) {
			if rep.ID == replica {
				f := fileOf(g.ID, replica)
				r.log.Warn("a replica.json was corrupt and is rewritten from the assignment", g.ID.LogAttrs("replica", replica, "err", damage)...)
				return f, r.putReplicaFile(f)
			}
		}
	}
	return replicaFile{}, fmt.Errorf("%w, and no assignment names replica %d", damage, replica)
}

func (r *Manager) readReplicaFile(name string) (rf replicaFile, err error) {
	buf, err := vfs.ReadSealed(r.Fs, name, 1<<16)
	if err != nil {
		return rf, err
	}
	if err := json.Unmarshal(buf, &rf); err != nil {
		return rf, fmt.Errorf("%s: %w", name, err)
	}
	return rf, nil
}

func (r *Manager) stored(replica uint64) (replicaFile, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f, ok := r.onDisk[replica]
	return f, ok
}

// storedWhere returns the replicas on disk that match. It calls match with mu held.
func (r *Manager) storedWhere(match func(replicaFile) bool) (all []replicaFile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.onDisk {
		if match(f) {
			all = append(all, f)
		}
	}
	return all
}

// deleted returns the replicas on disk whose raft group has ended. Only a tombstone ends a quarantine.
func (r *Manager) deleted(s successors) []replicaFile {
	return r.storedWhere(func(f replicaFile) bool {
		return s.v.IsDeleted(f.raftGroup()) || !r.quarantined[f.Replica] && s.ended(f.raftGroup())
	})
}

// closedUnassigned returns the replicas that openUnassigned should open. A replica in the middle of a
// recovery is left out, because it would open empty.
func (r *Manager) closedUnassigned(v *cluster.View, assigned map[uint64]bool) []replicaFile {
	if v.Source == cluster.SourceNone {
		return nil
	}
	s := successorsOf(v)
	return r.storedWhere(func(f replicaFile) bool {
		id := f.raftGroup()
		return r.open[f.Replica] == nil && !assigned[f.Replica] && f.Heir != f.Replica && !r.quarantined[f.Replica] &&
			!r.wasRemovedLocked(id, f.Replica) && !s.ended(id) && (v.HasOwner(id) || r.keyless.replicas[f.Replica])
	})
}

// warnOfUnknown logs once each replica on disk for which etcd has neither a key nor a tombstone. Its
// tombstone may have expired while this node was down.
func (r *Manager) warnOfUnknown(v *cluster.View) {
	if v.Source != cluster.SourceEtcd || v.Frozen != "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for replica, f := range r.onDisk {
		if id := f.raftGroup(); !v.HasOwner(id) && !v.IsDeleted(id) && !r.forgotten[replica] {
			r.forgotten[replica] = true
			jobs.UnknownReplica.Report(r.board, replica, jobs.Failure{Err: fmt.Errorf("replica %d", replica), While: func() bool {
				_, stored := r.stored(replica)
				return stored && !r.view().HasOwner(id)
			}})
			r.log.Warn("keeping a replica whose topic or shard is not in etcd", id.LogAttrs("replica", replica, "dir", r.ReplicaDir(replica),
				"do", "if all its topics were deleted, stop this node and remove the directory; otherwise restore it from the nodes: raftsman cluster restore-metadata")...)
		}
	}
}

// deleteReplica closes a replica and deletes its raft log and its directory.
func (r *Manager) deleteReplica(id cluster.RaftGroupID, replica uint64, reason string, facts ...any) error {
	if err := r.beforeDelete(id, replica); err != nil {
		return err
	}
	if err := r.closeReplica(replica); err != nil {
		return fmt.Errorf("close replica %d: %w", replica, err)
	}
	if err := r.host.Drop(replica); err != nil {
		return err
	}
	// The rename lets scan recognize a directory that a crash left half deleted.
	dir := r.ReplicaDir(replica)
	if err := r.Fs.Rename(dir, dir+removedSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove replica %d: %w", replica, err)
	}
	for _, name := range []string{dir + removedSuffix, r.quarantineMarker(replica)} {
		if err := r.Fs.RemoveAll(name); err != nil {
			return fmt.Errorf("remove replica %d: %w", replica, err)
		}
	}
	r.mu.Lock()
	delete(r.onDisk, replica)
	delete(r.quarantined, replica)
	r.mu.Unlock()
	r.log.Info("removed a replica", append(id.LogAttrs("replica", replica, "reason", reason), facts...)...)
	return nil
}

// ReadStored lists the replicas in the directory of a node that does not run.
func ReadStored(fsys vfs.FS, dir string) (all []cluster.ReplicaEvidence, err error) {
	r := &Manager{Fs: fsys, dir: dir}
	names, err := fsys.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, name := range names {
		if _, err := strconv.ParseUint(name, 10, 64); err != nil {
			continue
		}
		f, err := r.readReplicaFile(vfs.Join(dir, name, replicaFileName))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, f.evidence())
	}
	return all, nil
}

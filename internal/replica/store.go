package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// replicaFile says in a replica's directory whose data it is, so that a node
// that was away while a topic was deleted can still tell.
type replicaFile struct {
	Topic   string `json:"topic"`
	TopicID string `json:"topic_id"`
	Index   int32  `json:"partition"`
	Replica uint64 `json:"replica"`
	// Heir is the id that this data is being given to (inherit), 0 for none.
	Heir uint64 `json:"heir,omitempty"`
}

func (f replicaFile) id() peers.PartitionID {
	return peers.PartitionID{TopicID: f.TopicID, Index: f.Index}
}

func (f replicaFile) tp() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: f.Topic, Partition: f.Index}
}

const (
	replicaFileName = "replica.json"
	// removedSuffix marks the directory of a replica that is being removed.
	removedSuffix = ".removed"
)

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

// putReplicaFile writes it over one that may be there.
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
		if r.isAside(name) {
			continue
		}
		if is, err := r.isFreed(name); err != nil {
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
			f, err = r.recall(replica, damage)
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

// recall writes a damaged replica.json anew, if an assignment names the replica.
func (r *Manager) recall(replica uint64, damage error) (replicaFile, error) {
	for tp, a := range r.view().Groups() {
		for _, rep := range slices.Concat(a.Replicas, a.Former) {
			if rep.ID == replica {
				f := replicaFile{Topic: tp.Topic, TopicID: a.TopicID, Index: tp.Partition, Replica: replica}
				r.log.Warn("a replica.json was corrupt and is rewritten from the assignment", "err", damage, "topic", tp.Topic, "partition", tp.Partition, "replica", replica)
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

// doomed returns the replicas on disk whose topic has a tombstone.
func (r *Manager) doomed(v *cluster.View) map[uint64]peers.PartitionID {
	if len(v.Deleted) == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	doomed := make(map[uint64]peers.PartitionID)
	for replica, f := range r.onDisk {
		if _, deleted := v.Deleted[f.TopicID]; deleted {
			doomed[replica] = f.id()
		}
	}
	return doomed
}

// closedFormer returns the replicas on disk that are not open and that no
// assignment names, of topics that exist. One that has not inherited everything yet is
// none: opened without its state it would begin empty.
func (r *Manager) closedFormer(v *cluster.View, named map[uint64]bool) map[uint64]replicaFile {
	if v.Source == cluster.SourceNone {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	former := make(map[uint64]replicaFile)
	for replica, f := range r.onDisk {
		_, deleted := v.Deleted[f.TopicID]
		if f.Heir != replica && r.open[replica] == nil && !r.aside[replica] && !r.freed[f.id()][replica] && !named[replica] && !deleted && v.Knows(f.tp(), f.TopicID) {
			former[replica] = f
		}
	}
	return former
}

// tellForgotten says once of each replica on disk that etcd knows neither its topic nor a
// tombstone: the topic may have been deleted while this node was away for longer than
// tombstones stay.
func (r *Manager) tellForgotten(v *cluster.View) {
	if v.Source != cluster.SourceEtcd || v.Frozen != "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for replica, f := range r.onDisk {
		if _, deleted := v.Deleted[f.TopicID]; deleted || v.Knows(f.tp(), f.TopicID) || r.forgotten[replica] {
			continue
		}
		if r.forgotten == nil {
			r.forgotten = make(map[uint64]bool)
		}
		r.forgotten[replica] = true
		r.log.Warn("keeping a replica whose topic is not in etcd",
			"topic", f.Topic, "topic_id", f.TopicID, "partition", f.Index, "replica", replica, "dir", r.ReplicaDir(replica),
			"do", "if the topic was deleted, stop this node and remove the directory; otherwise restore it from the nodes: raftsman cluster restore-metadata")
	}
}

// deleteOne removes a replica for a reason that is certain.
func (r *Manager) deleteOne(id peers.PartitionID, replica uint64, reason string, facts ...any) error {
	if err := r.closeOne(replica); err != nil {
		return fmt.Errorf("close replica %d: %w", replica, err)
	}
	if err := r.host.Drop(replica); err != nil {
		return err
	}
	// Renamed first: what a crash leaves of it is known to be rubbish.
	dir := r.ReplicaDir(replica)
	if err := r.Fs.Rename(dir, dir+removedSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove replica %d: %w", replica, err)
	}
	for _, name := range []string{dir + removedSuffix, r.asideName(replica)} {
		if err := r.Fs.RemoveAll(name); err != nil {
			return fmt.Errorf("remove replica %d: %w", replica, err)
		}
	}
	r.mu.Lock()
	delete(r.onDisk, replica)
	delete(r.aside, replica)
	r.mu.Unlock()
	r.log.Info("removed a replica", append([]any{"reason", reason, "topic_id", id.TopicID, "partition", id.Index, "replica", replica}, facts...)...)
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
		all = append(all, cluster.ReplicaEvidence{Topic: f.Topic, TopicID: f.TopicID, Partition: f.Index, Replica: f.Replica})
	}
	return all, nil
}

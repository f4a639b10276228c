package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/datadir"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// When a partition began anew without its lost majority (docs/adr/0011), the
// replicas of the former group are set aside: never opened again, whatever a
// later view says, and kept, for they may hold records that the new group lacks.
// The survivor's data goes to its new id.

// QuarantineSuffix ends the name of the file, beside a replica's directory, that
// sets it aside.
const QuarantineSuffix = ".set-aside"

// asideFile says why a replica is set aside, for people: that it exists counts.
type asideFile struct {
	replicaFile
	Into uint64    `json:"recovered_into"` // the replica that the partition began anew as
	At   time.Time `json:"at"`
}

func (r *Manager) asideName(replica uint64) string { return r.ReplicaDir(replica) + QuarantineSuffix }

// isAside takes the names of the replicas' directory that are no replicas.
func (r *Manager) isAside(name string) bool {
	number, ok := strings.CutSuffix(name, QuarantineSuffix)
	replica, err := strconv.ParseUint(number, 10, 64)
	if ok && err == nil {
		r.aside[replica] = true
	}
	return ok && err == nil
}

// retire notes replicas that a peer says are given up.
func (r *Manager) retire(id peers.PartitionID, former []uint64, into uint64) (news bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, replica := range former {
		if of, here := r.onDisk[replica]; here && of.id() == id && !r.aside[replica] {
			r.retired[replica], news = into, true
		}
	}
	return news
}

// givenUp are this node's replicas that are to be set aside, with what their partitions
// began anew as.
func (r *Manager) givenUp(v *cluster.View) map[peers.PartitionID]map[uint64]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	up := make(map[peers.PartitionID]map[uint64]uint64)
	for replica, f := range r.onDisk {
		into, is := r.retired[replica]
		if a, _ := v.Assigned(f.tp()); a.TopicID == f.TopicID && a.IsGivenUp(replica) {
			into, is = a.Recovered.Into, true
		}
		if !is || r.aside[replica] {
			continue
		}
		if up[f.id()] == nil {
			up[f.id()] = make(map[uint64]uint64)
		}
		up[f.id()][replica] = into
	}
	return up
}

// setAside closes the replicas, if they are open, and sets them aside.
func (r *Manager) setAside(id peers.PartitionID, topic string, up map[uint64]uint64) error {
	for replica, into := range up {
		if err := r.closeOne(replica); err != nil {
			return fmt.Errorf("close replica %d: %w", replica, err)
		}
		if err := r.writeAside(id, topic, replica, into); err != nil {
			return fmt.Errorf("quarantine replica %d: %w", replica, err)
		}
		r.log.Warn("retired a replica id after a quorum-loss recovery; its data is kept",
			"topic", topic, "partition", id.Index, "replica", replica, "recovered_into", into, "dir", r.ReplicaDir(replica))
	}
	return nil
}

// closeOne closes a replica, if it is open.
func (r *Manager) closeOne(replica uint64) error {
	if o := r.drop(replica); o != nil {
		return o.machine().Close()
	}
	return nil
}

func (r *Manager) writeAside(id peers.PartitionID, topic string, replica, into uint64) error {
	r.mu.Lock()
	is := r.aside[replica]
	r.mu.Unlock()
	if is {
		return nil
	}
	f := asideFile{replicaFile{Topic: topic, TopicID: id.TopicID, Index: id.Index, Replica: replica}, into, r.now().UTC()}
	buf, err := json.Marshal(f)
	if err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(r.Fs, r.asideName(replica), append(buf, '\n')); err != nil {
		return err
	}
	r.mu.Lock()
	r.aside[replica] = true
	delete(r.retired, replica)
	r.mu.Unlock()
	return nil
}

// inherit gives the data of the survivor of a lost majority to its new id. It
// is repeated until it was completed once; the survivor is closed and set aside
// by then (givenUp).
func (r *Manager) inherit(id peers.PartitionID, topic string, note *cluster.Recovery, settings partition.Settings) error {
	done, err := r.host.Inherited(note.Into)
	if err != nil {
		return err
	}
	if !done {
		if err := r.handDown(id, topic, note, settings); err != nil {
			return err
		}
		if err := r.host.Inherit(note.From, note.Into, note.Term); err != nil {
			return err
		}
		r.log.Warn("recovering the partition from this replica; acknowledged records that it lacks are lost",
			"topic", topic, "partition", id.Index, "survivor", note.From, "replica", note.Into, "last_index", note.LastIndex)
	}
	f, err := r.readReplicaFile(vfs.Join(r.ReplicaDir(note.Into), replicaFileName))
	switch {
	case errors.Is(err, fs.ErrNotExist): // openOne writes it
	case err != nil:
		return err
	case f.Heir != 0:
		if err := r.putReplicaFile(replicaFile{Topic: topic, TopicID: id.TopicID, Index: id.Index, Replica: note.Into}); err != nil {
			return err
		}
	}
	if r.host.Holds(note.From) {
		return r.host.Drop(note.From)
	}
	return nil
}

// handDown settles the survivor's data and makes its directory the new id's.
func (r *Manager) handDown(id peers.PartitionID, topic string, note *cluster.Recovery, settings partition.Settings) error {
	from, into := r.ReplicaDir(note.From), r.ReplicaDir(note.Into)
	there, err := r.exists(from)
	if err != nil {
		return err
	}
	moved, err := r.exists(into)
	switch {
	case err != nil:
		return err
	case there == moved:
		return fmt.Errorf("%s: exists %t, %s: exists %t; one of them must hold the data of the replica that survived", from, there, into, moved)
	case there:
		if err := r.settle(replicaFile{Topic: topic, TopicID: id.TopicID, Index: id.Index, Replica: note.From}, settings, note.Into); err != nil {
			return datadir.WithRemedy(err)
		}
		// Whatever a view says by then, until all is there this is no replica.
		if err := r.putReplicaFile(replicaFile{Topic: topic, TopicID: id.TopicID, Index: id.Index, Replica: note.From, Heir: note.Into}); err != nil {
			return err
		}
		if err := r.Fs.Rename(from, into); err != nil {
			return err
		}
	}
	if err := r.Fs.SyncDir(r.dir); err != nil {
		return err
	}
	r.mu.Lock()
	delete(r.onDisk, note.From)
	r.mu.Unlock()
	return nil
}

func (r *Manager) settle(f replicaFile, settings partition.Settings, into uint64) error {
	cfg := r.partitionConfig(f, settings)
	if f.tp().IsShard() {
		return partition.SettleShard(r.shardConfig(cfg), into)
	}
	return partition.SettleSolo(cfg, into)
}

func (r *Manager) exists(name string) (bool, error) {
	_, err := r.Fs.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// recoveredMessage tells a peer of replicas that were given up: one that returns
// while etcd is away does not know.
type recoveredMessage struct {
	Partitions []recoveredRecord `json:"partitions"`
}

type recoveredRecord struct {
	TopicID    string   `json:"topic_id"`
	Index      int32    `json:"partition"`
	Epoch      int64    `json:"epoch"`
	Generation int64    `json:"generation"`
	GivenUp    []uint64 `json:"given_up"`
	Into       uint64   `json:"into"`
}

// maxRecovered in one message, so that it stays far below a frame's bound.
const maxRecovered = 500

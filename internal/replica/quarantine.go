package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// After an unclean recovery (docs/adr/0011), the raft group's old replicas are quarantined. They are
// never opened again, whatever a later view says, but they are kept because they may have records
// that the recovery lost. The survivor's data gets a new replica id.

// QuarantineSuffix ends the name of the marker beside a quarantined replica's directory.
const QuarantineSuffix = ".set-aside"

// quarantineFile is the marker's content. It is for people: only the file's existence counts.
type quarantineFile struct {
	replicaFile
	Into uint64    `json:"recovered_into"` // the survivor's new id
	At   time.Time `json:"at"`
}

func (r *Manager) quarantineMarker(replica uint64) string {
	return r.ReplicaDir(replica) + QuarantineSuffix
}

// readQuarantineMarker notes a directory entry if it is a marker, and reports whether it is one.
func (r *Manager) readQuarantineMarker(name string) bool {
	number, ok := strings.CutSuffix(name, QuarantineSuffix)
	replica, err := strconv.ParseUint(number, 10, 64)
	if ok && err == nil {
		r.quarantined[replica] = true
	}
	return ok && err == nil
}

// noteAbandoned marks the replicas for quarantine that a peer reports as abandoned, unless the view is
// as new as the report. It returns whether there are any.
func (r *Manager) noteAbandoned(v *cluster.View, rec recoveredRecord) (some bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, replica := range rec.GivenUp {
		f, here := r.onDisk[replica]
		if g, _ := v.RaftGroup(f.raftGroup()); here && f.ref() == rec.RaftGroupRef && !r.quarantined[replica] && g.Compare(rec.Epoch, rec.Generation) < 0 {
			r.abandoned[replica], some = rec.Into, true
		}
	}
	return some
}

// toQuarantine returns the abandoned replicas that have no marker yet, each with the survivor's new
// id.
func (r *Manager) toQuarantine(v *cluster.View) map[cluster.RaftGroupRef]map[uint64]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	abandoned := make(map[cluster.RaftGroupRef]map[uint64]uint64)
	for replica, f := range r.onDisk {
		into, is := r.abandoned[replica]
		if g, _ := v.RaftGroup(f.raftGroup()); g.IsGivenUp(replica) {
			into, is = g.Recovered.Into, true
		}
		if !is || r.quarantined[replica] {
			continue
		}
		if abandoned[f.ref()] == nil {
			abandoned[f.ref()] = make(map[uint64]uint64)
		}
		abandoned[f.ref()][replica] = into
	}
	return abandoned
}

// quarantine closes abandoned replicas and writes their markers.
func (r *Manager) quarantine(id cluster.RaftGroupID, abandoned map[uint64]uint64) error {
	for replica, into := range abandoned {
		if err := r.closeReplica(replica); err != nil {
			return fmt.Errorf("close replica %d: %w", replica, err)
		}
		if err := r.writeQuarantineMarker(id, replica, into); err != nil {
			return fmt.Errorf("quarantine replica %d: %w", replica, err)
		}
		r.log.Warn("retired a replica id after a quorum-loss recovery; its data is kept",
			id.LogAttrs("replica", replica, "recovered_into", into, "dir", r.ReplicaDir(replica))...)
	}
	return nil
}

func (r *Manager) writeQuarantineMarker(id cluster.RaftGroupID, replica, into uint64) error {
	r.mu.Lock()
	is := r.quarantined[replica]
	r.mu.Unlock()
	if is {
		return nil
	}
	f := quarantineFile{fileOf(id, replica), into, r.now().UTC()}
	buf, err := json.Marshal(f)
	if err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(r.Fs, r.quarantineMarker(replica), append(buf, '\n')); err != nil {
		return err
	}
	r.mu.Lock()
	r.quarantined[replica] = true
	delete(r.abandoned, replica)
	r.mu.Unlock()
	return nil
}

// recoverFromSurvivor gives the data and raft state of the survivor, which is quarantined by now, to
// its new replica id. It can be repeated after a crash at any point.
func (r *Manager) recoverFromSurvivor(id cluster.RaftGroupID, note *cluster.Recovery, settings partition.Settings) error {
	done, err := r.host.Inherited(note.Into)
	if err != nil {
		return err
	}
	if !done {
		if err := r.moveSurvivor(id, note, settings); err != nil {
			return err
		}
		if err := r.host.Inherit(note.From, note.Into, note.Term); err != nil {
			return err
		}
		r.log.Warn("recovering from this replica; acknowledged records that it lacks are lost",
			id.LogAttrs("survivor", note.From, "replica", note.Into, "last_index", note.LastIndex)...)
	}
	f, err := r.readReplicaFile(vfs.Join(r.ReplicaDir(note.Into), replicaFileName))
	switch {
	case errors.Is(err, fs.ErrNotExist): // openAssigned writes it
	case err != nil:
		return err
	case f.Heir != 0:
		if err := r.putReplicaFile(fileOf(id, note.Into)); err != nil {
			return err
		}
	}
	if r.host.Holds(note.From) {
		return r.host.Drop(note.From)
	}
	return nil
}

// moveSurvivor applies the survivor's whole raft log, and renames its directory to the new id.
func (r *Manager) moveSurvivor(id cluster.RaftGroupID, note *cluster.Recovery, settings partition.Settings) error {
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
		cfg := r.replicaConfig(note.From)
		if cfg.Adoptions, err = r.adoptions(note); err != nil {
			return err
		}
		if err := r.kindOf(id).settle(cfg, settings, note.Into); err != nil {
			return datadir.WithRemedy(err)
		}
		// Heir keeps the directory from being opened as an unassigned replica until it has its raft state.
		f := fileOf(id, note.From)
		f.Heir = note.Into
		if err := r.putReplicaFile(f); err != nil {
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

func (r *Manager) exists(name string) (bool, error) {
	_, err := r.Fs.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// recoveredMessage lists abandoned replicas, for a peer that returns while etcd is unavailable.
type recoveredMessage struct {
	Partitions []recoveredRecord `json:"partitions"`
}

type recoveredRecord struct {
	cluster.RaftGroupRef
	Epoch      int64    `json:"epoch"`
	Generation int64    `json:"generation"`
	GivenUp    []uint64 `json:"given_up"`
	Into       uint64   `json:"into"`
}

// maxRecovered limits the records in one message, to keep it far below the largest frame.
const maxRecovered = 500

package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// ReplicaDir returns a replica's directory.
func (r *Manager) ReplicaDir(replica uint64) string {
	return vfs.Join(r.dir, strconv.FormatUint(replica, 10))
}

// openAssigned opens a replica that a placement names, and creates it if it is new. It does nothing
// while the replica waits for the source of its split.
func (r *Manager) openAssigned(g cluster.RaftGroup, replica uint64, settings partition.Settings) error {
	if g.Recovered != nil && g.Recovered.Into == replica {
		if err := r.recover(g, settings); err != nil {
			return fmt.Errorf("recover %s from replica %d: %w", g.ID, g.Recovered.From, err)
		}
	}
	if g.Split != nil && g.Recovered == nil && !r.host.Holds(replica) {
		if ok, err := r.takeOver(g, replica); !ok {
			return err
		}
	}
	if err := r.refuseRecreation(g, replica); err != nil {
		return fmt.Errorf("open %s: %w", g.ID, err)
	}
	if err := r.store(fileOf(g.ID, replica)); err != nil {
		return fmt.Errorf("open %s: %w", g.ID, err)
	}
	return r.openReplica(&Replica{RaftGroup: g.ID, ID: replica}, g.Placement, settings)
}

// refuseRecreation refuses to bootstrap a raft group of which this node already has another replica.
// That happens if a key was lost and created again, or edited by hand. A replica that moves back
// does not bootstrap, and replicas that a recovery has abandoned do not count.
func (r *Manager) refuseRecreation(g cluster.RaftGroup, replica uint64) error {
	if _, exists := r.stored(replica); exists {
		return nil
	}
	if err := r.refuseReplaced(g.ID); err != nil || !slices.Contains(ReplicaIDs(g.Bootstrap()), replica) {
		return err
	}
	ref := g.ID.Ref()
	if others := r.storedWhere(func(f replicaFile) bool { return f.ref() == ref && !g.IsGivenUp(f.Replica) }); len(others) > 0 {
		return fmt.Errorf("replica %d would re-create %s, and this node has replica %d of it, with data: nothing was changed; restore the assignment: raftsman cluster restore-metadata",
			replica, g.ID, others[0].Replica)
	}
	return nil
}

// openUnassigned opens a replica on disk that no placement names. It never bootstraps.
func (r *Manager) openUnassigned(v *cluster.View, id cluster.RaftGroupID, replica uint64) error {
	r.log.Info("opening an unassigned replica until its leader confirms its removal", id.LogAttrs("replica", replica)...)
	g, _ := v.RaftGroup(id)
	return r.openReplica(&Replica{RaftGroup: id, ID: replica, unassigned: true}, g.Placement, r.Settings(v, id.Topic()))
}

// openReplica opens o's state machine and registers o. p is zero if the raft group's key is missing.
func (r *Manager) openReplica(o *Replica, p cluster.Placement, settings partition.Settings) (err error) {
	id := o.RaftGroup
	if err := r.refuseLostLog(o.ID); err != nil {
		return fmt.Errorf("open %s: %w", id, err)
	}
	cfg := r.replicaConfig(o.ID)
	if !o.unassigned {
		cfg.Initial = ReplicaIDs(p.Bootstrap())
	}
	if p.Recovered != nil {
		cfg.Term = p.Recovered.Term
	}
	r.update(id, func(g *groupState) { g.opening = true })
	defer r.update(id, func(g *groupState) { g.opening = false })
	kind := r.kindOf(id)
	o.Machine, err = kind.open(cfg, settings)
	if err != nil {
		return datadir.WithRemedy(fmt.Errorf("open %s: %w", id, err))
	}
	if err := r.markLog(o.ID); err != nil {
		return errors.Join(fmt.Errorf("open %s: %w", id, err), o.Close())
	}
	r.mu.Lock()
	// Placeholders outlast failed attempts, each of which may find another corrupt segment.
	maps.DeleteFunc(r.placeholders, func(dir string, _ int64) bool { return dir == cfg.Dir || filepath.Dir(dir) == cfg.Dir })
	r.mu.Unlock()
	if len(p.Replicas) > 0 {
		o.Group().SetTarget(target(p))
	}
	if kind.register(o); o.Group().Status().Leading {
		r.onOpened()
	}
	r.log.Debug("opened a replica", id.LogAttrs("replica", o.ID)...)
	return nil
}

// hasLogMark in a replica's directory says that its raft-boltdb file was made.
const hasLogMark = "has-log"

// refuseLostLog refuses a replica whose raft-boltdb file is gone. It would start without its votes,
// and delete its segments as leftovers of a crash. A replica from before hasLogMark is recognized by
// its segments.
func (r *Manager) refuseLostLog(replica uint64) error {
	file, dir := r.host.LogFile(replica), r.ReplicaDir(replica)
	if file == "" {
		return nil
	}
	if _, err := r.Fs.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := r.Fs.Stat(vfs.Join(dir, hasLogMark)); errors.Is(err, fs.ErrNotExist) {
		if used, err := datadir.HasSegments(r.Fs, dir); !used {
			return err
		}
	} else if err != nil {
		return err
	}
	return fmt.Errorf("the log of replica %d, %s, is gone: put it back, or start this node with an empty data directory to have it rebuilt from the others", replica, file)
}

// markLog writes hasLogMark if the replica uses raft-boltdb.
func (r *Manager) markLog(replica uint64) error {
	if r.host.LogFile(replica) == "" {
		return nil
	}
	return datadir.WriteMark(r.Fs, vfs.Join(r.ReplicaDir(replica), hasLogMark), "this replica has a raft-boltdb file; without it it is not opened\n")
}

// replicaConfig returns the configuration that both kinds of raft group have in common.
func (r *Manager) replicaConfig(replica uint64) partition.Config {
	return partition.Config{
		Replica: replica, Dir: r.ReplicaDir(replica), Host: r.host, Segments: r.segments, Metrics: r.metrics, Producers: r.producers, Shares: r.shares, Remote: r.remote,
		MaintenanceInterval: r.maintenance, OnHalt: r.rescan, OnChange: r.rescan, Logger: r.log, Board: r.board, Now: r.now, Time: r.clusterTime,
		Stalled: r.settingsAge.stalled, Level: r.level, Space: r.space,
	}
}

// connect sets a partition's callbacks and its placeholder segment.
func (r *Manager) connect(id peers.PartitionID, cfg *partition.Config) {
	own := cfg.Replica
	r.mu.Lock()
	if segment, ok := r.placeholders[cfg.Dir]; ok {
		cfg.Placeholder = &segment
	}
	r.mu.Unlock()
	cfg.AskCompacted = func(ctx context.Context, replica uint64) (int64, error) { return r.askCompacted(ctx, id, replica) }
	cfg.OnCompaction = func() { r.compact(id, own) }
	cfg.OnStatus = func(s replication.Status) { r.onStatus(id, own, s) }
	cfg.OnCorruptSegment = func(segment int64, err *seglog.DamageError) { r.corrupt(id, own, segment, err, nil) }
}

package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strconv"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/datadir"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

func (r *Manager) ReplicaDir(replica uint64) string {
	return vfs.Join(r.dir, strconv.FormatUint(replica, 10))
}

func (r *Manager) openOne(id peers.PartitionID, topic string, replica uint64, a cluster.Assignment, settings partition.Settings) error {
	if a.Recovered != nil && a.Recovered.Into == replica {
		if err := r.inherit(id, topic, a.Recovered, settings); err != nil {
			return fmt.Errorf("recover %s/%d from replica %d: %w", topic, id.Index, a.Recovered.From, err)
		}
	}
	if r.unborn(replica, a) {
		if ok, err := r.takeOver(id.Index, replica, a); !ok {
			return err
		}
	}
	if err := r.begunAnew(id, replica, a); err != nil {
		return fmt.Errorf("open %s/%d: %w", topic, id.Index, err)
	}
	f := replicaFile{Topic: topic, TopicID: id.TopicID, Index: id.Index, Replica: replica}
	if err := r.writeReplicaFile(f); err != nil {
		return fmt.Errorf("open %s/%d: %w", topic, id.Index, err)
	}
	r.mu.Lock()
	r.onDisk[replica] = f
	r.mu.Unlock()
	return r.openPartition(f, ReplicaIDs(a.Bootstrap()), a, settings)
}

// openFormer opens a replica that its partition's assignment does not name any
// more, or whose assignment is missing. It has bootstrapped already if it had to.
func (r *Manager) openFormer(f replicaFile, replica uint64, a cluster.Assignment, settings partition.Settings) error {
	r.log.Info("opening an unassigned replica until its leader confirms its removal",
		"topic", f.Topic, "partition", f.Index, "replica", replica)
	return r.openPartition(f, nil, a, settings)
}

func (r *Manager) openPartition(f replicaFile, initial []uint64, a cluster.Assignment, settings partition.Settings) error {
	if err := r.refuseLostLog(f.Replica); err != nil {
		return fmt.Errorf("open %s: %w", f.tp(), err)
	}
	id := f.id()
	cfg := r.partitionConfig(f, settings)
	cfg.Initial = initial
	if a.Recovered != nil {
		cfg.Term = a.Recovered.Term
	}
	r.setOpening(id, true)
	defer r.setOpening(id, false)
	o := &Replica{ID: id, Topic: f.Topic, ReplicaID: f.Replica, former: initial == nil}
	var err error
	if f.tp().IsShard() {
		o.Shard, err = partition.OpenShard(r.shardConfig(cfg))
	} else {
		var solo *partition.Solo
		if solo, err = partition.OpenSolo(cfg); err == nil {
			o.Partition = solo.Partition()
		}
	}
	if bad, ok := errors.AsType[*partition.CorruptError](err); ok {
		r.corrupt(id, f.Replica, bad.Segment.Base, bad.Damage, bad)
	}
	r.mu.Lock()
	// What could not be opened with them is damaged elsewhere too, or again.
	maps.DeleteFunc(r.placeholders, func(dir string, _ int64) bool { return dir == cfg.Dir || filepath.Dir(dir) == cfg.Dir })
	r.mu.Unlock()
	if err != nil {
		return datadir.WithRemedy(fmt.Errorf("open %s: %w", f.tp(), err))
	}
	if err := r.markLog(f.Replica); err != nil {
		return errors.Join(fmt.Errorf("open %s: %w", f.tp(), err), o.machine().Close())
	}
	if a.TopicID == f.TopicID {
		o.Group().SetTarget(target(a))
	}
	if r.add(o); o.Shard != nil {
		r.followShards()
	}
	if o.Group().Status().Leading {
		r.found()
	}
	r.log.Debug("opened a replica", "topic", f.Topic, "partition", f.Index, "replica", f.Replica)
	return nil
}

// hasLogMark in a replica's directory says that its raft-boltdb file was made.
const hasLogMark = "has-log"

// refuseLostLog refuses a replica whose raft-boltdb file is gone: it would begin anew without
// its votes, and remove its segments as what a crash has left. Older programs wrote no mark.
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

// markLog notes that an open replica has a raft-boltdb file, if it has.
func (r *Manager) markLog(replica uint64) error {
	if r.host.LogFile(replica) == "" {
		return nil
	}
	return datadir.WriteMark(r.Fs, vfs.Join(r.ReplicaDir(replica), hasLogMark), "this replica has a raft-boltdb file; without it it is not opened\n")
}

func (r *Manager) partitionConfig(f replicaFile, settings partition.Settings) partition.Config {
	cfg := partition.Config{
		Topic: f.Topic, TopicID: f.TopicID, Index: f.Index, Replica: f.Replica, Dir: r.ReplicaDir(f.Replica),
		Host: r.host, Segments: r.segments, Settings: settings, Metrics: r.metrics, MaintenanceInterval: r.maintenance,
		OnHalt: r.rescan, Logger: r.log, Now: r.now, Level: r.level,
	}
	r.connect(f.id(), &cfg)
	return cfg
}

// connect sets what in a configuration is about one partition.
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

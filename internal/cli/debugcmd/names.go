package debugcmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/manifest"
	"github.com/raftsman/raftsman/internal/storage/wal"
)

// replicaNames has the partitions of each replica by slot. Slot 0 is the replica itself: a
// partition with its own raft group, or a shard.
type replicaNames map[uint64]map[uint32]cluster.TopicPartition

// raftGroupOf decodes the name in slot 0, which is kept as replica.json has it.
func raftGroupOf(stored cluster.TopicPartition) cluster.RaftGroupID {
	return cluster.DecodeRaftGroupID(stored.Topic, "", stored.Partition)
}

// read adds the names of the data directory that a path is in, if it is in one. The files may be
// corrupt, so it takes what it can read, and leaves errors to the command that shows each file.
func (n replicaNames) read(path string, done map[string]bool) {
	const deepest = 5 // partitions/REPLICA/SLOT/log/SEGMENT
	for range deepest + 1 {
		if done[path] {
			return
		}
		if found, _ := filepath.Glob(filepath.Join(path, "partitions", "*", "replica.json")); len(found) > 0 {
			for _, name := range found {
				n.readReplica(name)
			}
			n.readSlots(path)
			done[path] = true
			return
		}
		path = filepath.Dir(path)
	}
}

func (n replicaNames) readReplica(name string) {
	if info, err := os.Stat(name); err != nil || info.Size() > 1<<16 {
		return
	}
	b, err := os.ReadFile(name)
	var file struct {
		Topic     string `json:"topic"`
		Partition int32  `json:"partition"`
		Replica   uint64 `json:"replica"`
	}
	if err == nil && json.Unmarshal(b, &file) == nil && file.Topic != "" {
		n.add(file.Replica, partition.Identity{Topic: file.Topic, Index: file.Partition})
	}
}

// readSlots names the partitions in shards from the saved metadata and the manifests. It reads the
// write-ahead log only for a partition that is in neither.
func (n replicaNames) readSlots(dir string) {
	assignments, _ := cluster.SavedAssignments(offline, dir)
	for tp, a := range assignments {
		for _, r := range slices.Concat(a.Replicas, a.Former) {
			if raftGroupOf(n[r.ID][0]) == cluster.ShardID(a.Shard) && a.Slot > 0 {
				n.add(r.ID, partition.Identity{Slot: a.Slot, Topic: tp.Topic, Index: tp.Partition})
			}
		}
	}
	manifests, _ := filepath.Glob(filepath.Join(dir, "manifests", "*"+manifest.Suffix))
	for _, name := range manifests {
		_, _ = manifest.Read(offline, name, manifest.Visitor{Record: n.addManifest, Damage: func(*manifest.DamageError) error { return nil }})
	}
	logs, _ := filepath.Glob(filepath.Join(dir, "partitions", "*", "*", "log"))
	if slices.ContainsFunc(logs, func(log string) bool { replica, slot := slotIn(log); return n[replica][slot].Topic == "" }) {
		_ = wal.Read(offline, walIn(dir), wal.Visitor{
			Frame:  func(f wal.Frame) error { n.addFrame(f); return nil },
			Damage: func(*wal.DamageError) error { return nil },
			File:   func(wal.FileReport) error { return nil },
		})
	}
}

func (n replicaNames) add(replica uint64, m partition.Identity) {
	if n[replica] == nil {
		n[replica] = make(map[uint32]cluster.TopicPartition)
	}
	n[replica][m.Slot] = cluster.TopicPartition{Topic: m.Topic, Partition: m.Index}
}

func (n replicaNames) addManifest(r manifest.Record) error {
	if shard, err := partition.DecodeShardManifest(r.Payload); err == nil {
		for _, m := range shard.Partitions {
			n.add(r.Group, m.Identity)
		}
	}
	return nil
}

// addFrame adds the partitions that a frame names, and returns the slots that it concerns.
func (n replicaNames) addFrame(f wal.Frame) []uint32 {
	if f.Kind != wal.KindEntry || f.Type != raft.LogCommand {
		return nil
	}
	slots, members := partition.EntrySlots(f.Extensions)
	for _, m := range members {
		n.add(f.Group, m)
	}
	return slots
}

// slotIn reads …/partitions/REPLICA/SLOT/…, and returns 0 for a number that the path lacks.
func slotIn(name string) (replica uint64, slot uint32) {
	abs, _ := filepath.Abs(name)
	_, below, _ := strings.CutLast(abs, "/partitions/")
	_, _ = fmt.Sscanf(below, "%d/%d/", &replica, &slot)
	return replica, slot
}

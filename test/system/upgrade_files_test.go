//go:build system

package system

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// debugItem is a line of `raftsman debug manifest -o json` or `debug segment -o json`.
type debugItem struct {
	Kind, Partition, File string
	Group                 uint64
	Index                 any // of a segment: "ok", "none" or what is wrong with it
	Manifest              *struct {
		Log struct {
			Start, Next int64
			Compacted   struct{ Seq int64 }
		}
	}
}

// debugItems runs a debug command on a node's data directory. The exit code is ignored:
// a file that is being written may look torn.
func (u *upgrade) debugItems(program string, id int, args ...string) (items []debugItem) {
	out, _ := u.cli(program, append(append([]string{"debug"}, args...), "-o", "json", u.dataDir(id))...)
	for line := range strings.Lines(out) {
		var item debugItem
		if json.Unmarshal([]byte(line), &item) == nil {
			items = append(items, item)
		}
	}
	return items
}

// snapshots returns the newest raft snapshot of each partition on a node.
func (u *upgrade) snapshots(program string, id int) map[string]debugItem {
	all := map[string]debugItem{}
	for _, item := range u.debugItems(program, id, "manifest") {
		if item.Manifest != nil {
			all[item.Partition] = item
		}
	}
	return all
}

// snapshotsCover returns an error unless every node has snapshots of the partitions
// that include their log start, their compaction and some of their records.
func (u *upgrade) snapshotsCover(program string, partitions ...place) error {
	for id := 1; id <= 3; id++ {
		all := u.snapshots(program, id)
		for _, at := range partitions {
			m := all[at.String()].Manifest
			if m == nil {
				return fmt.Errorf("node %d has no snapshot of %v", id, at)
			}
			if m.Log.Start != u.want.logs[at].start || m.Log.Next <= m.Log.Start || at == compactedLog && m.Log.Compacted.Seq == 0 {
				return fmt.Errorf("the snapshot of %v on node %d is too old: %+v", at, id, m.Log)
			}
		}
	}
	return nil
}

// awaitSnapshots fills the WAL with records of the topic that is deleted later, until
// the release has taken a snapshot of every other partition.
func (u *upgrade) awaitSnapshots() {
	u.t.Helper()
	u.eventually("snapshots by the release", func() error {
		if u.want.logs[deletedLog].end < 100 {
			u.produce(deletedLog, kgo.NoCompression(), oversizedBatch(mebi/4), oversizedBatch(mebi/4))
		}
		return u.snapshotsCover(u.released, plainLog, plainLog1, compactedLog, trimmedLog, expiredLog, place{"__consumer_offsets", 0})
	})
	u.step("the release has taken snapshots")
}

// noteReleasedState records what the release has chosen itself, checks that it left
// records that no snapshot covers, and starts to treat repairs as failures.
func (u *upgrade) noteReleasedState() {
	u.t.Helper()
	u.eventually("the cluster id and the producers' last batches", func() error {
		resp, err := ask[*kmsg.MetadataResponse](u.cluster, 1, kmsg.NewPtrMetadataRequest())
		if err != nil {
			return err
		}
		_, batches, err := u.readReplica(1, plainLog, 0)
		u.want.clusterID, u.want.lastBatches = *resp.ClusterID, lastBatches(batches)
		return err
	})
	if producers := slices.Sorted(maps.Keys(u.want.lastBatches)); len(producers) < 10 || producers[0] < 0 {
		u.t.Fatalf("%v has batches of the producers %v, want 10 idempotent ones", plainLog, producers)
	}
	for id := 1; id <= 3; id++ {
		all := u.snapshots(u.released, id)
		for _, at := range []place{plainLog, plainLog1} {
			if m := all[at.String()].Manifest; m != nil && m.Log.Next >= u.want.logs[at].end {
				u.t.Fatalf("node %d has a snapshot of all of %v, so the upgrade would not replay the raft log", id, at)
			}
		}
		for at := range u.want.logs {
			if item, ok := all[at.String()]; ok {
				u.want.replicaDirs = append(u.want.replicaDirs, filepath.Join(u.dataDir(id), "partitions", fmt.Sprint(item.Group)))
			}
		}
		u.logStart = append(u.logStart, len(u.node(id).logs()))
	}
}

// checkIndexes checks on stopped nodes that bin/raftsman accepts every segment index
// that the release accepts. A node would rebuild a missing index without a message.
func (u *upgrade) checkIndexes() {
	u.t.Helper()
	for id := 1; id <= 3; id++ {
		current := map[string]any{}
		for _, item := range u.debugItems(u.current, id, "segment", "--summary") {
			current[item.File] = item.Index
		}
		indexes := 0
		var problems []error
		for _, item := range u.debugItems(u.released, id, "segment", "--summary") {
			if item.Index != "ok" {
				continue
			}
			indexes++
			if got := cmp.Or(current[item.File], "not recognised as a segment"); got != "ok" {
				problems = append(problems, fmt.Errorf("%s: %v", item.File, got))
			}
		}
		if indexes < 10 {
			u.t.Fatalf("the release wrote %d indexes on node %d, want at least 10", indexes, id)
		}
		if len(problems) > 0 {
			u.t.Fatalf("bin/raftsman rejects %d of the release's %d indexes on node %d, such as %v", len(problems), indexes, id, problems[0])
		}
	}
}

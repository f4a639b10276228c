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

	"github.com/raftsman/raftsman/internal/model/share"
)

// debugItem is a line of `raftsman debug manifest -o json` or `debug segment -o json`.
type debugItem struct {
	Kind, Partition, File string
	Group                 uint64
	Index                 any // of a segment: "ok", "none" or what is wrong with it
	Manifest              *debugManifest
	Shard                 *struct {
		Members []struct {
			Topic     string
			Partition int32
			Manifest  *debugManifest
		}
	}
}

// debugManifest is one partition's part of a raft snapshot.
type debugManifest struct {
	Log struct {
		Start, Next int64
		Compacted   struct{ Seq int64 }
	}
	Tiers  *struct{ Start, Local int64 }
	Mirror *struct {
		Promoted   bool
		Generation int64
	}
	Shares struct {
		Groups []struct {
			Name, Ranges string
			Lost         share.Losses
			Redrives     share.Redrives
		}
	}
}

// start is the partition's first offset in either tier.
func (m *debugManifest) start() int64 {
	if m.Tiers != nil {
		return m.Tiers.Start
	}
	return m.Log.Start
}

// debugItems runs a debug command on a node's data directory. The exit code is ignored:
// a file that is being written may look torn.
func (u *upgrade) debugItems(program string, id int, args ...string) (items []debugItem) {
	out, _ := u.cli(program, append(append([]string{"debug"}, args...), "-o", "json", u.DataDir(id))...)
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
		if item.Shard != nil { // of the two shards of a split, the new one is listed last
			for _, m := range item.Shard.Members {
				all[place{m.Topic, m.Partition}.String()] = debugItem{Group: item.Group, Manifest: m.Manifest}
			}
		}
	}
	return all
}

// snapshotsCover returns an error unless every live node has snapshots of the partitions
// that include their log start, their compaction and all the records in logs.
func (u *upgrade) snapshotsCover(program string, logs map[place]storedLog, partitions ...place) error {
	for _, id := range u.liveNodes() {
		all := u.snapshots(program, id)
		for _, at := range partitions {
			m := all[at.String()].Manifest
			if m == nil {
				return fmt.Errorf("node %d has no snapshot of %v", id, at)
			}
			if want := logs[at]; m.start() != want.start || m.Log.Next < max(want.end, 1) || at == compactedLog && m.Log.Compacted.Seq == 0 {
				return fmt.Errorf("the snapshot of %v on node %d is too old: %+v", at, id, m.Log)
			}
		}
	}
	return nil
}

// forceSnapshots fills the WAL until the live nodes, which run program, have snapshots of
// everything in u.want.logs. Each raft group first gets a batch that exceeds its share of
// the WAL, so that it is due for a snapshot and keeps no earlier entry. That batch may stay
// outside of the snapshot: it is the last entry, so another snapshot would free nothing.
func (u *upgrade) forceSnapshots(program string) {
	u.t.Helper()
	unpadded := maps.Clone(u.want.logs)
	partitions := slices.SortedFunc(maps.Keys(u.want.logs), func(a, b place) int { return cmp.Compare(b.String(), a.String()) })
	groups, padded := u.raftGroups(), map[string]bool{}
	for _, at := range partitions {
		if !padded[groups[at]] {
			padded[groups[at]] = true
			u.produce(at, kgo.NoCompression(), oversizedBatch(mebi/4))
		}
	}
	partitions = append(partitions, place{"__consumer_offsets", 0})
	filled := 0
	u.eventually("snapshots of all partitions", func() error {
		if filled++; filled <= 40 { // several times the WAL's limit
			u.produce(fillerLog, kgo.NoCompression(), oversizedBatch(mebi/4), oversizedBatch(mebi/4), oversizedBatch(mebi/4))
		}
		return u.snapshotsCover(program, unpadded, partitions...)
	})
	u.step("nodes %v have taken snapshots", u.liveNodes())
}

// checkLogTail checks that the release left records that no snapshot covers. It exempts
// the raft group of the compacted topic, which takes a snapshot after each compaction.
func (u *upgrade) checkLogTail() {
	u.t.Helper()
	groups := u.raftGroups()
	for id := 1; id <= 3; id++ {
		all := u.snapshots(u.released, id)
		for _, at := range slices.Concat(u.transactionLogs(), level6Logs, []place{plainLog, plainLog1, switchedLog}) {
			if m := all[at.String()].Manifest; m != nil && m.Log.Next >= u.want.logs[at].end && groups[at] != groups[compactedLog] {
				u.t.Fatalf("node %d has a snapshot of all of %v, so the upgrade would not replay the raft log", id, at)
			}
		}
	}
}

// noteProducers records the last batch of each producer of plainLog.
func (u *upgrade) noteProducers() {
	u.t.Helper()
	u.eventually("the producers' last batches", func() error {
		_, batches, err := u.readReplica(1, plainLog, 0, readUncommitted)
		u.want.lastBatches = lastBatches(batches)
		return err
	})
	if producers := slices.Sorted(maps.Keys(u.want.lastBatches)); len(producers) < 10 || producers[0] < 0 {
		u.t.Fatalf("%v has batches of the producers %v, want 10 idempotent ones", plainLog, producers)
	}
}

// noteReleasedState records what the release has chosen itself, and starts to treat
// repairs as failures.
func (u *upgrade) noteReleasedState() {
	u.t.Helper()
	u.eventually("the cluster id", func() error {
		resp, err := ask[*kmsg.MetadataResponse](u.cluster, 1, kmsg.NewPtrMetadataRequest())
		if err == nil {
			u.want.clusterID = *resp.ClusterID
		}
		return err
	})
	u.want.raftGroups = u.raftGroups()
	if u.hasLevel7() {
		u.noteSign()
	}
	for id := 1; id <= 3; id++ {
		all := u.snapshots(u.released, id)
		for at := range u.want.logs {
			if item, ok := all[at.String()]; ok {
				u.want.replicaDirs = append(u.want.replicaDirs, filepath.Join(u.DataDir(id), "partitions", fmt.Sprint(item.Group)))
			}
		}
		u.logStart = append(u.logStart, len(u.Node(id).Output()))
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
